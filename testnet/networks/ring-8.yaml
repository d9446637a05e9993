# A minimal example: eight equal peers on a ring, each with a share of the handwritten digits. They have the settings
# of a new run.
#
#   starling testnet run testnet/networks/ring-8.yaml
#   starling testnet run testnet/networks/ring-8.yaml --set runtime=process
version: 1
name: ring-8
description: eight equal peers on a ring
seed: 1
runtime: virtual

peers:
  count: 8
  defaults:
    compute: {step: 40ms, jitter: 10%}

topology: {graph: ring}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  recipe: auto
  goal: sooner
  compress: true
  lr: 0.8
  stop: {time: 12s, target: {metric: eval/accuracy, at_least: 0.95}}

expect:
  - {metric: accuracy_min, at_least: 0.92}
  - {metric: influence_min_ratio, at_least: 0.8}
