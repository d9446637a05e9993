version: 1
run: 7
train:
  lr: "0.1"
  local_steps: 2.5
  task: [digits]
network:
  listen: tcp
  mdns: maybe
  port: 99999999
topology: ring
peers: {select: 3}
env: {THREADS: 4}
