# Scrapes every node of a cluster by its operators' listener, with the operators' token from a file. Compose puts it there.
global:
  scrape_interval: 10s
  evaluation_interval: 10s
rule_files:
  - alerts.yml
scrape_configs:
  - job_name: rookery
    authorization:
      credentials_file: /run/secrets/ops-token
    dns_sd_configs:
      # The name that all nodes share in compose; with deploy/kubernetes it is the headless service, rookery-peers.
      - names: [rookery]
        type: A
        port: 7702
