# Peer 3 accepts an edge with peer 0, which restarts before it answers. Agreements must end with their link, or peer 3
# and its neighbours wait forever.
version: 1
name: answers-over-an-old-link
seed: 684
peers:
  count: 12
  defaults:
    compute: {step: 196ms, law: exponential}
    link: {latency: 58ms, jitter: 29ms, up: 800kbit, loss: 30%}
topology: {graph: clusters, seed: 684}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: backup
  lr: 0.1
  stop: {time: 20s}
schedule:
  - {at: 15.508s, do: kill, peers: "0, 7, 10", restart_after: 242ms}
  - {at: 5.551s, do: kill, peers: "7", restart_after: 1.664s, fresh: true}
  - {at: 10.37s, do: partition, groups: ["1, 3, 4, 6, 10"], for: 5.784s}
  - {at: 2.069s, do: join, peers: "3, 6, 7"}
  - {at: 15.216s, do: slow, peers: "4", compute: 20x, for: 165ms}
  - {at: 15.661s, do: join, peers: "8, 9, 11"}
  - {at: 12.088s, do: partition, groups: ["0, 1, 2, 5, 6, 7, 8, 9", "3, 4"], for: 227ms}
  - {at: 13.11s, do: slow, peers: "0, 1, 3, 5", compute: 2x, for: 581ms}
  - {at: 1.615s, do: join, peers: "0, 1, 4, 5"}
output: {keep: none, events: none}
