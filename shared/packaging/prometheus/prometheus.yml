# To scrape nodes on other hosts, give [http] in their node.toml a reachable `listen` and `allow_remote = true`.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [rules.yml, findings.yml]
scrape_configs:
  - job_name: dynamo-node
    static_configs: [{ targets: ["127.0.0.1:9107"] }]
  # dynamo-metrics.service
  - job_name: dynamo-findings
    static_configs: [{ targets: ["127.0.0.1:9108"] }]
