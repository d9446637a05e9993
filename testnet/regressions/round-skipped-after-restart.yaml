# Peer 7 publishes for a round, restarts from an older checkpoint and skips that round. It must decline the neighbours
# that accepted its old estimate, or they wait forever.
version: 1
name: round-skipped-after-restart
seed: 684
peers:
  count: 12
  defaults:
    compute: {step: 196ms, law: exponential}
    link: {latency: 58ms, jitter: 29ms, up: 800kbit, loss: 30%}
topology: {graph: clusters}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: backup
  stop: {time: 20s}
schedule:
  - {at: 1.615s, do: join, peers: "0, 1, 4, 5"}
  - {at: 2.069s, do: join, peers: "3, 6, 7"}
  - {at: 5.551s, do: kill, peers: "7", restart_after: 1.664s, fresh: true}
  - {at: 7.76s, do: leave, peers: "2, 4"}
  - {at: 10.37s, do: partition, groups: ["1, 3, 4, 6, 10"], for: 5.784s}
  - {at: 12.088s, do: partition, groups: ["0, 1, 2, 5, 6, 7, 8, 9", "3, 4"], for: 227ms}
  - {at: 13.11s, do: slow, peers: "0, 1, 3, 5", compute: 2x, for: 581ms}
  - {at: 15.508s, do: kill, peers: "0, 7, 10", restart_after: 242ms}
  - {at: 15.661s, do: join, peers: "8, 9, 11"}
output: {keep: none, events: none}
