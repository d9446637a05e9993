# Thirty-two peers on an exponential graph: each is linked to those at distance 1, 2, 4, 8 and 16, so an update
# reaches all peers within five rounds. Every fourth peer is three times slower, and the data are non-IID.
#
#   starling testnet run testnet/networks/exponential-32.yaml
version: 1
name: exponential-32
description: many peers, a quarter of them slow
seed: 1
runtime: virtual

peers:
  count: 32
  defaults:
    compute: {step: 60ms, jitter: 10%}
    data: {partition: dirichlet, alpha: 0.5}
  groups:
    - {name: slow, select: "0, 4, 8, 12, 16, 20, 24, 28", compute: {step: 3x}}

topology: {graph: exponential}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.8
  stop: {time: 15s, target: {metric: eval/accuracy, at_least: 0.95}}

sweep:
  train.recipe:
    - dpsgd
    # The default has the settings of a new run.
    - {name: auto, recipe: auto, goal: sooner, compress: true}

expect:
  - {metric: time_to_target_s, recipe: auto, of: dpsgd, at_most: 0.7}
  - {metric: influence_min_ratio, recipe: auto, at_least: 0.5}
