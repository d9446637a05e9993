# One to seven of eight peers are five times slower. The default must be the fastest choice for each number.
#
#   starling testnet run testnet/networks/howmany.yaml
version: 1
name: howmany
description: how many of eight peers may be slow
seed: 7
runtime: virtual

peers:
  count: 8
  defaults:
    compute: {step: 20ms, jitter: 20%}

topology: {graph: full}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 1.0
  stop: {time: 10s, target: {metric: eval/loss, at_most: 0.18}}
until_target: true

cases:
  - {name: slow-1, set: {peers.groups: [{name: slow, select: "0", compute: {step: 5x}}]}}
  - {name: slow-2, set: {peers.groups: [{name: slow, select: "0-1", compute: {step: 5x}}]}}
  - {name: slow-3, set: {peers.groups: [{name: slow, select: "0-2", compute: {step: 5x}}]}}
  - {name: slow-4, set: {peers.groups: [{name: slow, select: "0-3", compute: {step: 5x}}]}}
  - {name: slow-5, set: {peers.groups: [{name: slow, select: "0-4", compute: {step: 5x}}]}}
  - {name: slow-6, set: {peers.groups: [{name: slow, select: "0-5", compute: {step: 5x}}]}}
  - {name: slow-7, set: {peers.groups: [{name: slow, select: "0-6", compute: {step: 5x}}]}}

sweep:
  train.recipe:
    - dpsgd
    - quorum
    - auto
    # The settings of a new run.
    - {name: new-run, recipe: auto, goal: sooner, compress: true}
seeds: 3

quick:
  cases: [slow-1, slow-4, slow-7]

expect:
  - {metric: time_to_target_s, recipe: auto, of: "dpsgd, quorum", at_most: 0.75}
  - {metric: time_to_target_s, recipe: new-run, of: dpsgd, at_most: 0.75}

output: {events: none}
