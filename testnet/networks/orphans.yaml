# Nine of twelve peers die after a second, and one survivor is slow. With a static partition, their data are lost.
# With leased shards, the survivors take over, and every pass still covers every sample:
#
#   starling testnet run testnet/networks/orphans.yaml
#   starling events runs --kind pass
version: 1
name: orphans
description: nine of twelve peers die early, with static or leased data
seed: 42
runtime: virtual

peers:
  count: 12
  defaults:
    compute: {step: 40ms, jitter: 10%}
  groups:
    - {name: slow, select: 0, compute: {step: 4x}}
    - {name: visitors, select: 3-11}

topology: {graph: circulant, degree: 4}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.5
  stop: {time: 20s, target: {metric: eval/accuracy, at_least: 0.96}}

schedule:
  - {at: 1s, do: kill, peers: visitors}

sweep:
  train.recipe:
    - {name: dealt, recipe: quorum}
    - {name: shards, recipe: quorum, share: shards, shards: {lease: 2s}}

expect:
  - {metric: loss, recipe: shards, of: dealt, at_most: 0.8}
  - {metric: accuracy_min, recipe: shards, at_least: 0.95}
  - {metric: passes, recipe: shards, at_least: 10}
