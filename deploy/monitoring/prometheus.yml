# Prometheus for the managers of a Swarm stack. It runs as a container on their network:
#
#   docker run --network telegraph --volume "$PWD/deploy/monitoring:/etc/prometheus:ro" \
#     --volume "$PWD/deploy/created/telegraph/certs/ca.pem:/ca.pem:ro" prom/prometheus
#
# With a relay, also run `docker network connect telegraph-relay CONTAINER`.
global:
  scrape_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: telegraph
    scheme: https
    tls_config: {ca_file: /ca.pem, server_name: telegraph-manager}
    dns_sd_configs:
      - {names: [identity-manager], type: A, port: 9000, refresh_interval: 10s}
      - {names: [public-manager], type: A, port: 9000, refresh_interval: 10s}
  - job_name: relay
    dns_sd_configs:
      - {names: [telegraph-relay], type: A, port: 7444, refresh_interval: 10s}
