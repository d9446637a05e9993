# An example configuration: prometheus --config.file prometheus.yml
# Relative paths start at the folder of this file.
global:
  scrape_interval: 15s
  evaluation_interval: 1m

rule_files: [alerts.yml]

scrape_configs:
  - job_name: starling
    basic_auth:
      username: starling
      password_file: status.password # a copy of the agents' observe.password_file
    static_configs:
      # The observe.http of each agent. An agent accepts a host name only if it is in its observe.hosts.
      - targets: ["192.0.2.7:7777", "192.0.2.8:7777"]
