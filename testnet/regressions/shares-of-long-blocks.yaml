# Peers 1 and 2 are ten times slower, so one fast peer gets most of the samples. Its eight-step update must not be
# scaled by almost five, or it overshoots further each round.
version: 1
name: shares-of-long-blocks
seed: 51002066
peers:
  count: 5
  defaults:
    compute: {step: 44ms, law: exponential}
    link: {latency: 500µs}
  groups:
    - {name: slow, select: "1, 2", compute: {step: 10x}}
topology: {graph: star, seed: 51002066}
train:
  task: {dataset: digits, scale: standard, test_fraction: 0.2, model: softmax, batch: 1}
  recipe: budget
  lr: 0.1
  wait: {timeout: 5x}
  gamma: 0.3
  share: speed
  stop: {time: 20s}
