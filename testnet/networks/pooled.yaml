# Pooled data can be divided by speed: a peer that is ten times slower gets a tenth of the usual share and batch, so
# no peer waits for it. This is compared with waiting for the straggler and with continuing without it:
#
#   starling testnet run testnet/networks/pooled.yaml
version: 1
name: pooled
description: data that all peers have, one peer ten times slower
seed: 42
runtime: virtual

peers:
  count: 8
  defaults:
    compute: {step: 40ms, jitter: 10%}
  groups:
    - {name: slow, select: 3, compute: {step: 10x}}

topology: {graph: circulant, degree: 4}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.8
  stop: {time: 20s, target: {metric: eval/accuracy, at_least: 0.95}}

sweep:
  train.recipe:
    - dpsgd
    - {name: dpsgd-shares, recipe: dpsgd, share: speed}
    - {name: barrier-shares, recipe: barrier, share: speed}
    - quorum
    - auto

expect:
  - {metric: time_to_target_s, recipe: dpsgd-shares, of: dpsgd, at_most: 0.25}
  - {metric: time_to_target_s, recipe: barrier-shares, of: dpsgd, at_most: 0.25}
  - {metric: waiting_ratio, recipe: dpsgd-shares, at_most: 0.2}
