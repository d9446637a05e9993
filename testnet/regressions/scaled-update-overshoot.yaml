# Neighbours of slow peers train long blocks. A joining peer must not scale its eight steps up to their eighty, or it
# overshoots further each round.
version: 1
name: scaled-update-overshoot
seed: 1000237
peers:
  count: 21
  defaults: {compute: {step: 136ms}, link: {latency: 500us}}
  groups: [{name: slow, select: "0, 3, 5, 8, 10, 18", compute: {step: 10x}}]
topology: {graph: clusters, seed: 1000237}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: budget
  wait: {timeout: 249ms}
  codec: {kind: block}
  stop: {time: 20s}
schedule: [{at: 13.963s, do: join, peers: "6, 12, 20"}]
output: {keep: none, events: none}
