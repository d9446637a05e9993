# The model size from which fragments beat whole models. The five uplinks make sending this model take as many steps
# as sending 0.25, 0.5, 1, 4 and 16 M parameters at 100 Mbit/s and 0.5 s a step.
#
#   starling testnet run testnet/networks/crossover.yaml
version: 1
name: crossover
description: fragments against whole models, by model size
seed: 21
runtime: virtual

peers:
  count: 8
  defaults:
    compute: {step: 20ms, jitter: 10%}
    link: {up: 2250kbit/s, latency: 1ms}

topology: {graph: full}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.6
  compress: true
  stop: {time: 20s, target: {metric: eval/loss, at_most: 0.18}}
until_target: true

cases:
  - {name: equal}
  - {name: 4-slow, set: {peers.groups: [{name: slow, select: "0-3", compute: {step: 5x}}]}}
  - {name: 7-slow, set: {peers.groups: [{name: slow, select: "0-6", compute: {step: 5x}}]}}
  - {name: pair, set: {peers.count: 2, peers.groups: [{name: slow, select: 0, compute: {step: 5x}}]}}
  - {name: exclusive, set: {peers.groups: [{name: slow, select: 0, compute: {step: 5x}, data: {only_classes: [7]}}]}}
  - {name: skewed, set: {peers.defaults.data: {partition: dirichlet, alpha: 0.3}}}

sweep:
  peers.defaults.link.up: [36Mbit/s, 18Mbit/s, 9Mbit/s, 2250kbit/s, 560kbit/s]
  train.recipe: [trickle, auto]
seeds: 5

quick:
  cases: [4-slow]
  sweep: {peers.defaults.link.up: [560kbit/s]}
  seeds: 1

expect:
  - {metric: time_to_target_s, recipe: trickle, of: auto, when: "up = 560kbit/s", at_most: 1}
  - {metric: time_to_target_s, recipe: trickle, of: auto, when: "case = 4-slow", at_most: 1}

output: {events: none}
