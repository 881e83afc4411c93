# An example configuration of Prometheus. The alert rules expect one job for each cluster's data nodes, and job names that begin
# with "faunadb".
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  # Servers and query nodes. Any account may read the metrics: CREATE USER prometheus IDENTIFIED BY '…'
  - job_name: faunadb
    scheme: https
    basic_auth: {username: prometheus, password_file: /etc/prometheus/faunadb/password}
    tls_config: {ca_file: /etc/prometheus/faunadb/server-cert.pem}
    static_configs:
      - targets: ["query:8443"]

  # The agents of data nodes. A node's certificate has the node's name and is signed by the cluster's authority.
  - job_name: faunadb-nodes
    scheme: https
    tls_config: {ca_file: /etc/prometheus/faunadb/ca.pem}
    static_configs:
      - targets: ["shard0a:8443", "shard0b:8443", "shard0c:8443", "shard1a:8443", "shard1b:8443", "shard1c:8443"]
