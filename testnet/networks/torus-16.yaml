# Sixteen peers on a torus. One step in ten takes ten times as long, so every round has different stragglers. Waiting
# for all four neighbours costs the time of the slowest; waiting for half of them does not.
#
#   starling testnet run testnet/networks/torus-16.yaml
version: 1
name: torus-16
description: random slowness on a torus
seed: 1
runtime: virtual

peers:
  count: 16
  defaults:
    compute: {step: 40ms, jitter: 10%, law: occasional, probability: 10%, times: 10x}

topology: {graph: torus}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.8
  stop: {time: 20s, target: {metric: eval/accuracy, at_least: 0.95}}

sweep:
  train.recipe:
    - dpsgd
    - quorum
    # The default has the settings of a new run.
    - {name: auto, recipe: auto, goal: sooner, compress: true}

expect:
  - {metric: steps_per_s, recipe: quorum, of: dpsgd, at_least: 1.5}
  - {metric: time_to_target_s, recipe: quorum, of: dpsgd, at_most: 0.8}
  - {metric: accuracy_min, recipe: auto, at_least: 0.9}
