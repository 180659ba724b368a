# Three nodes, PostgreSQL and Prometheus on one machine. The first command makes its secrets, once; keep that file.
#
#     (umask 077; set -C; for name in CLUSTER_SECRET OPS_TOKEN STORE_PASSWORD; do echo "$name=$(openssl rand -hex 32)"; done > deploy/.env)
#     docker compose -f deploy/compose.yaml up --build
#     docker compose -f deploy/compose.yaml exec rook-1 rookery status
#
# Players: ws://localhost:7700/v1/ws, :7710, :7720.
x-node: &node
  image: rookery
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  restart: unless-stopped
  # 15 s longer than drain.deadline: a node must not be killed while it hands over or parks its matches.
  stop_grace_period: 40s
  depends_on:
    store:
      condition: service_healthy
x-environment: &environment
  ROOKERY_CLUSTER__SECRET: ${CLUSTER_SECRET:?make deploy/.env as the top of compose.yaml says (upgrade step "published secrets")}
  # Every node has this alias, so the name resolves to all of them.
  ROOKERY_CLUSTER__DNS: rookery:7701
  ROOKERY_STORE__URL: postgres://rookery:${STORE_PASSWORD:?}@store/rookery
  # Each node has a UDP port of its own on the host, which it advertises.
  ROOKERY_LISTEN__DATAGRAMS: 0.0.0.0:7700
  ROOKERY_LISTEN__PEER: "[::]:7701"
  ROOKERY_LISTEN__OPS: 0.0.0.0:7702
  ROOKERY_OPS__TOKEN: ${OPS_TOKEN:?}
  # For `rookery status` and the like inside the container.
  ROOKERY_OPS_TOKEN: ${OPS_TOKEN:?}

services:
  rook-1:
    <<: *node
    hostname: rook-1
    networks:
      default:
        aliases: [rookery]
    ports: ["7700:7700", "7700:7700/udp"]
    environment:
      <<: *environment
      ROOKERY_NODE__NAME: rook-1
      ROOKERY_ADVERTISE__CLIENT: localhost:7700
      ROOKERY_ADVERTISE__DATAGRAMS: 127.0.0.1:7700
  rook-2:
    <<: *node
    hostname: rook-2
    networks:
      default:
        aliases: [rookery]
    ports: ["7710:7700", "7710:7700/udp"]
    environment:
      <<: *environment
      ROOKERY_NODE__NAME: rook-2
      ROOKERY_ADVERTISE__CLIENT: localhost:7710
      ROOKERY_ADVERTISE__DATAGRAMS: 127.0.0.1:7710
  rook-3:
    <<: *node
    hostname: rook-3
    networks:
      default:
        aliases: [rookery]
    ports: ["7720:7700", "7720:7700/udp"]
    environment:
      <<: *environment
      ROOKERY_NODE__NAME: rook-3
      ROOKERY_ADVERTISE__CLIENT: localhost:7720
      ROOKERY_ADVERTISE__DATAGRAMS: 127.0.0.1:7720
  store:
    image: postgres:15
    environment:
      POSTGRES_USER: rookery
      POSTGRES_PASSWORD: ${STORE_PASSWORD:?}
      POSTGRES_DB: rookery
    volumes: ["store:/var/lib/postgresql/data"]
    healthcheck:
      test: ["CMD", "pg_isready", "-U", "rookery"]
      interval: 2s
      timeout: 2s
      retries: 30
  prometheus:
    image: prom/prometheus
    ports: ["127.0.0.1:9090:9090"]
    volumes: ["./prometheus:/etc/prometheus:ro"]
    secrets: [ops-token]

secrets:
  ops-token: {environment: OPS_TOKEN}

volumes:
  store: {}
