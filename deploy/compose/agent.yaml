version: 1
run: digits-lab
identity:
  key_file: /state/agent.key
network:
  peers: ["a:4001", "b:4001", "c:4001"]
  discovery: {mdns: false}
train:
  task: {dataset: digits}
  stop: {steps: 1000000}
checkpoint:
  dir: /state/checkpoints
