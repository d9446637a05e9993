# Eight peers around a hub, a topology to avoid. All updates pass through peer 0. It is slow, which delays every peer
# that waits for it, and it dies mid-run, which isolates the others until it restarts.
#
#   starling testnet run testnet/networks/star-9.yaml
#   starling topology check star -n 9
version: 1
name: star-9
description: everything depends on the hub
seed: 1
runtime: virtual

peers:
  count: 9
  defaults:
    compute: {step: 40ms, jitter: 10%}
  groups:
    - {name: hub, select: 0, compute: {step: 4x}}

topology: {graph: star}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.8
  stop: {time: 16s, target: {metric: eval/accuracy, at_least: 0.95}}

schedule:
  - {at: 8s, do: kill, peers: hub, restart_after: 3s}

sweep:
  train.recipe:
    - dpsgd
    # The default has the settings of a new run.
    - {name: auto, recipe: auto, goal: sooner, compress: true}

expect:
  - {metric: waiting_ratio, recipe: dpsgd, at_least: 0.3}
  - {metric: waiting_ratio, recipe: auto, at_most: 0.2}
