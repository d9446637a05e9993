# Three agents on one machine. See docs/CLUSTERS.md.
name: starling

x-agent: &agent
  build: ../..
  command: [up, -f, /etc/starling/agent.yaml]
  environment:
    # A Compose secret keeps the owner of the host's file, so the container's user could not read a private one.
    STARLING_RUN_KEY: ${STARLING_RUN_KEY:?set it to the content of run.key}
  configs:
    - {source: agent, target: /etc/starling/agent.yaml}
  healthcheck:
    test: [CMD, wget, -qO, /dev/null, "http://127.0.0.1:7777/readyz"]
    interval: 10s
  restart: on-failure:5
  stop_grace_period: 2m
  init: true
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# Replicas of one service would share a volume, and therefore an identity.
services:
  a: {<<: *agent, hostname: a, volumes: ["state-a:/state"]}
  b: {<<: *agent, hostname: b, volumes: ["state-b:/state"]}
  c: {<<: *agent, hostname: c, volumes: ["state-c:/state"]}

configs:
  agent: {file: ./agent.yaml}

volumes:
  state-a:
  state-b:
  state-c:
