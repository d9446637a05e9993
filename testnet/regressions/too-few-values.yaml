# Rounding a fifth of six values down to one makes gamma too large, and with momentum the estimates oscillate and
# grow. A sparse frame must carry at least its share of the values.
version: 1
name: too-few-values
seed: 200493
peers: {count: 14, defaults: {compute: {step: 108ms}, link: {latency: 43ms}}}
topology: {graph: full, seed: 200493}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: choco
  stop: {time: 20s}
schedule: [{at: 3.861s, do: slow, peers: "4, 6, 12", compute: 2x, for: 1.336s}]
output: {keep: none, events: none}
