# Ring neighbours that finish together satisfy each other's quorum, and the groups drift apart. Both ends of an edge
# must count the rounds that it misses and eventually wait for each other.
version: 1
name: disjoint-quorums
seed: 11777
peers:
  count: 7
  defaults: {compute: {step: 366ms}, link: {latency: 500us}}
topology: {graph: ring, seed: 11777}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: backup
  wait: {fraction: 0.5}
  stop: {time: 20s}
output: {keep: none, events: none}
