# A fast machine alone, and with one or two more. Adding a machine must not lengthen the time to the target:
# the bound on the default is 1.05 times the time of the case alone.
#
#   starling testnet run testnet/networks/two.yaml
version: 1
name: two
description: one machine, and the same with slower ones
seed: 7
runtime: virtual

peers:
  count: 2
  defaults:
    compute: {step: 20ms, jitter: 10%}

topology: {graph: full}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.8
  stop: {time: 15s, target: {metric: eval/loss, at_most: 0.18}}
until_target: true

cases:
  - {name: alone, set: {peers.count: 1}}
  - {name: two, set: {peers.groups: [{name: slow, select: "1", compute: {step: 5x}}]}}
  - {name: three, set: {peers.count: 3, peers.groups: [{name: slow, select: "1-2", compute: {step: 5x}}]}}
  - {name: fast-two}

sweep:
  train.recipe:
    - dpsgd
    - quorum
    - pulse
    - auto
    # The settings of a new run.
    - {name: new-run, recipe: auto, goal: sooner, compress: true}
seeds: 15

quick:
  sweep: {train.recipe: [dpsgd, auto, new-run]}

expect:
  - {metric: time_to_target_s, recipe: auto, of: "dpsgd, quorum, pulse", at_most: 1.05}
  - {metric: time_to_target_s, recipe: auto, when: case = alone, at_least: 2.6}
  - {metric: time_to_target_s, recipe: auto, at_most: 2.73}
  - {metric: time_to_target_s, recipe: new-run, when: case = alone, at_least: 2.6}
  - {metric: time_to_target_s, recipe: new-run, at_most: 2.73}

output: {events: none}
