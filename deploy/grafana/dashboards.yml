# Grafana's provisioning for compose.yaml.
apiVersion: 1
providers:
  - { name: quorumlog, type: file, options: { path: /etc/grafana/dashboards } }
