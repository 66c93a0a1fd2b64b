global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: leat
    # leat's label `job` names a stream job. Without this, Prometheus renames it to exported_job.
    honor_labels: true
    static_configs:
      - targets: ["127.0.0.1:8080"]
