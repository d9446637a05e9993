# The timeout of d2 expires before any estimate arrives. A peer that mixes with no neighbour must not keep applying
# and compounding its last correction.
version: 1
name: timeouts-and-corrections
seed: 12003972
peers:
  count: 11
  defaults:
    compute: {step: 109ms, law: occasional, probability: 10%, times: 10x}
    link: {latency: 50ms, jitter: 25ms, up: 800kbit, loss: 10%}
topology: {graph: circulant, seed: 12003972}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: d2
  wait: {timeout: 118ms}
  share: speed
  stop: {time: 20s}
output: {keep: none, events: none}
