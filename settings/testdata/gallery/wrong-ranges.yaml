version: 1
run: digits
train:
  lr: 0
  momentum: 1
  local_steps: -1
  task: {batch: 0, test_fraction: 1.5}
  wait: {fraction: 1.01, quorum: -2}
  lr_schedule: {kind: step, every: 0}
  weight_decay: .inf
network: {port: 0755}
