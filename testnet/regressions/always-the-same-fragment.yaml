# A slow uplink drops every other estimate. The sender must advance to the next fragment only after the last one was
# sent, or half of the fragments are never mixed.
version: 1
name: always-the-same-fragment
seed: 4003195
peers: {count: 14, defaults: {compute: {step: 74ms}, link: {latency: 91ms, jitter: 45.5ms, up: 800kbit}}}
topology: {graph: clusters, seed: 4003195}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: dasgd
  codec: {kind: block}
  stop: {time: 20s}
output: {keep: none, events: none}
