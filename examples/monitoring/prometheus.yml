# Scrapes three nodes and loads the alerts.
# The alert NornicNodeDown selects on the job name.
global:
  scrape_interval: 15s
rule_files:
  - nornicdb.rules.yml
scrape_configs:
  - job_name: nornicdb
    static_configs:
      - targets: ["n1.db.example:7474", "n2.db.example:7474", "n3.db.example:7474"]
    # With authentication on: a token of the role "monitor" in a file that Prometheus may read.
    # authorization:
    #   credentials_file: /etc/prometheus/nornicdb.token
    # With TLS for clients:
    # scheme: https
    # tls_config:
    #   ca_file: /etc/prometheus/nornicdb-ca.pem
