# Every link loses 30 % of the messages, so its ends compute bias corrections from different estimates. Using these
# until the next global reset makes the estimates grow without bound.
version: 1
name: corrections-and-losses
seed: 50000245
peers:
  count: 15
  defaults:
    compute: {step: 225ms, law: exponential}
    link: {latency: 15ms, jitter: 7.5ms, up: 800kbit, loss: 30%}
topology: {graph: clusters, seed: 50000245}
train:
  task: {dataset: digits, scale: standard, test_fraction: 0.2, model: softmax, batch: 1}
  recipe: d2
  lr: 0.1
  share: speed
  stop: {time: 20s}
schedule:
  - {at: 7.634s, do: leave, peers: "7"}
