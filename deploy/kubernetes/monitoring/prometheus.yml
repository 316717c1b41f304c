# For a Prometheus within the cluster. Put ca.crt, prometheus.token and alerts.yml beside this file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: seats
    scheme: https
    tls_config: {ca_file: ca.crt, server_name: seats.seats.svc}
    authorization: {credentials_file: prometheus.token}
    # This also lists the pods that are not ready.
    dns_sd_configs:
      - {names: [_https._tcp.seats-peers.seats.svc.cluster.local], refresh_interval: 10s}
