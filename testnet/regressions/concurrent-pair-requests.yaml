# Equally fast peers request pairwise averages at the same time. A peer with a pending request may give only the
# weight that it has not already committed, or differences grow a hundredfold.
version: 1
name: concurrent-pair-requests
seed: 1176
peers:
  count: 22
  defaults: {compute: {step: 95ms}, link: {latency: 500us}}
topology: {graph: circulant, seed: 1176}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: adpsgd
  lr: 0.1
  stop: {time: 20s}
schedule:
  - {at: 2.565s, do: leave, peers: "3, 4, 9, 17, 19, 21"}
  - {at: 12.49s, do: join, peers: "0, 4, 9, 10, 11, 20"}
output: {keep: none, events: none}
