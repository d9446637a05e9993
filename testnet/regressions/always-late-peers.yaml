# Peers 4, 6 and 8 finish each block just after the others close their round, and so are never mixed. A peer that has
# been excluded for long must wait for the next round instead of training.
version: 1
name: always-late-peers
seed: 10411
peers:
  count: 9
  defaults: {compute: {step: 72ms}, link: {latency: 24ms}}
  groups:
    - {name: slow, select: "4, 6, 8", compute: {step: 1.5x}}
topology: {graph: exponential}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: backup
  wait: {fraction: 0.5}
  stop: {time: 20s}
output: {keep: none, events: none}
