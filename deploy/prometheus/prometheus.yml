# Scrapes the cluster of compose.yaml. For your own, replace the targets and keep the names of the jobs.
# For a server with TLS, add "scheme: https" and "tls_config: { ca_file: ca.pem }" to its job.
# To get the metrics of each topic and consumer group, also set cert_file and key_file to a certificate with the role read.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: quorumlog-log
    static_configs:
      - targets: [log0:9000, log1:9000, log2:9000]
  - job_name: quorumlog-metadata
    static_configs:
      - targets: [metadata1:9000, metadata2:9000, metadata3:9000]
  - job_name: quorumlog-bookie
    static_configs:
      - targets: [bookie1:9000, bookie2:9000, bookie3:9000]
  - job_name: quorumlog-write-proxy
    static_configs:
      - targets: [write-proxy:9000]
  - job_name: quorumlog-broker
    static_configs:
      - targets: [broker0:9000, broker1:9000, broker2:9000]
  - job_name: quorumlog-name-server
    static_configs:
      - targets: [name-server:9000]
  - job_name: quorumlog-broker-proxy
    static_configs:
      - targets: [broker-proxy:9000]
