# Three nodes on Docker Swarm, each on a machine of its own. Fill in your image, your load balancer and PostgreSQL's URL:
#
#     rookery secret | docker secret create cluster-secret -
#     (umask 077; rookery secret > ops-token) && docker secret create ops-token ops-token
#     STORE_URL=postgres://rookery:PASSWORD@db.example.net/rookery docker stack deploy -c deploy/swarm.yaml game
version: "3.8"

services:
  rookery:
    image: rookery
    # The node's name. A task that replaces another gets its slot, so nobody waits for the old node's leases.
    hostname: "rook-{{.Task.Slot}}"
    environment:
      # `tasks.game_rookery` resolves to each healthy task. Without `tasks.` the name is one virtual address.
      ROOKERY_CLUSTER__DNS: "tasks.{{.Service.Name}}:7701"
      ROOKERY_CLUSTER__SECRET_FILE: /run/secrets/cluster-secret
      ROOKERY_STORE__URL: ${STORE_URL}
      ROOKERY_LISTEN__PEER: "[::]:7701"
      ROOKERY_LISTEN__OPS: 0.0.0.0:7702
      ROOKERY_OPS__TOKEN_FILE: /run/secrets/ops-token
      # The load balancer's address and its URL.
      ROOKERY_LISTEN__TRUSTED_PROXIES: 10.0.0.10
      ROOKERY_ADVERTISE__CLIENT: https://play.example.net
    secrets: [cluster-secret, ops-token]
    # For the load balancer; keep the internet away from 7702. Swarm's routing mesh would hide the balancer's address, and pass its health
    # checks to any node.
    ports:
      - {target: 7700, published: 7700, mode: host}
      - {target: 7702, published: 7702, mode: host}
    # 15 s longer than drain.deadline: a node must not be killed while it hands over or parks its matches.
    stop_grace_period: 40s
    deploy:
      replicas: 3
      placement:
        max_replicas_per_node: 1
      # The old task stops first, because two nodes cannot have one name.
      update_config: {parallelism: 1, order: stop-first, delay: 10s}

secrets:
  cluster-secret: {external: true}
  ops-token: {external: true}
