# Scrapes the nodes of config/clusters/three-nodes.conf: prometheus --config.file=prometheus.yml
global:
  scrape_interval: 5s
  evaluation_interval: 5s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: synod
    static_configs:
      - targets: ["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"]
    # For nodes on other hosts, with http-tls = true and a user with the right monitor:
    # scheme: https
    # tls_config: {ca_file: /etc/prometheus/synod-authority.crt}
    # basic_auth: {username: prometheus, password_file: /etc/prometheus/synod.password}
