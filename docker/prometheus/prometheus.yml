global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: vow
    scheme: https
    tls_config:
      ca_file: /etc/vow/tls/ca.crt
      cert_file: /etc/vow/tls/tls.crt
      key_file: /etc/vow/tls/tls.key
    static_configs:
      - targets: ["coordinator-1:7480", "coordinator-2:7480", "coordinator-3:7480"]
        labels: {cluster: vow}  # give the targets of each cluster their own value

  - job_name: vow-agent
    dns_sd_configs:
      - {names: [agent], type: A, port: 7490, refresh_interval: 5s}  # finds every replica
    relabel_configs:
      - {target_label: cluster, replacement: vow}
