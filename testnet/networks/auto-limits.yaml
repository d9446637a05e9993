# Cases in which the default is slower than dpsgd or than the fastest peer alone, or recalls a class less often than
# with equal weights (pulse). docs/lab/RECIPE-BENCHMARKS.md explains them.
#
#   starling testnet run testnet/networks/auto-limits.yaml
version: 1
name: auto-limits
description: where the default is not the best choice
seed: 1
runtime: virtual

peers:
  count: 2
  defaults:
    compute: {step: 20ms, jitter: 10%}

topology: {graph: full}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.8
  stop: {time: 20s, target: {metric: eval/loss, at_most: 0.18}}
until_target: true

cases:
  - {name: alone, set: {peers.count: 1}}
  - name: long-ring
    set: {peers.count: 16, topology.graph: ring, peers.groups: [{name: slow, select: 1-15, compute: {step: 5x}}]}
  - {name: alone-small-rate, set: {peers.count: 1, train.lr: 0.1}}
  - name: small-rate
    set: {peers.count: 8, train.lr: 0.1, peers.groups: [{name: slow, select: 1-7, compute: {step: 5x}}]}
  - name: large-rate
    set:
      train.lr: 1.0
      peers.groups:
        - {name: slow, select: 0, compute: {step: 1.3x}, data: {only_classes: [5, 6, 7, 8, 9]}}
        - {name: fast, select: 1, data: {only_classes: [0, 1, 2, 3, 4]}}
  - name: one-fast-skewed
    set:
      peers.count: 16
      peers.defaults.data: {partition: dirichlet, alpha: 0.1}
      peers.groups: [{name: slow, select: 0-14, compute: {step: 3x}}]
  - name: very-slow-owner
    set:
      until_target: false
      peers.groups: [{name: slow, select: 0, compute: {step: 20x}, data: {only_classes: [7]}}]

sweep:
  train.recipe: [dpsgd, pulse, auto]
seeds: 7

quick:
  cases: [very-slow-owner]
  seeds: 1

output: {events: none}
