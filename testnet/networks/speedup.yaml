# Time to the target against the number of peers, on a task that gains from larger batches: a local step takes one
# sample. The learning rate is fixed, or grows with the square root of the number of peers, or with that number.
#
#   starling testnet run testnet/networks/speedup.yaml
version: 1
name: speedup
description: speed-up with peers under three rules for the learning rate
seed: 21
runtime: virtual

peers:
  count: 1
  defaults:
    compute: {step: 20ms, jitter: 10%}

topology: {graph: full}

train:
  task: {dataset: digits, model: mlp-48, batch: 1}
  lr: 0.04
  stop: {time: 50s, target: {metric: eval/loss, at_most: 0.18}}
until_target: true

cases:
  - {name: fixed-1, set: {peers.count: 1, train.lr: 0.04}}
  - {name: fixed-2, set: {peers.count: 2, train.lr: 0.04}}
  - {name: fixed-4, set: {peers.count: 4, train.lr: 0.04}}
  - {name: fixed-8, set: {peers.count: 8, train.lr: 0.04}}
  - {name: fixed-16, set: {peers.count: 16, train.lr: 0.04}}
  - {name: sqrt-1, set: {peers.count: 1, train.lr: 0.04}}
  - {name: sqrt-2, set: {peers.count: 2, train.lr: 0.0566}}
  - {name: sqrt-4, set: {peers.count: 4, train.lr: 0.08}}
  - {name: sqrt-8, set: {peers.count: 8, train.lr: 0.113}}
  - {name: sqrt-16, set: {peers.count: 16, train.lr: 0.16}}
  - {name: linear-1, set: {peers.count: 1, train.lr: 0.04}}
  - {name: linear-2, set: {peers.count: 2, train.lr: 0.08}}
  - {name: linear-4, set: {peers.count: 4, train.lr: 0.16}}
  - {name: linear-8, set: {peers.count: 8, train.lr: 0.32}}
  - {name: linear-16, set: {peers.count: 16, train.lr: 0.64}}
seeds: 5

quick:
  cases: [linear-1, linear-16]
  seeds: 1

expect:
  - {metric: time_to_target_s, when: case = linear-1, at_least: 20}
  - {metric: time_to_target_s, when: case = linear-16, at_most: 4}

output: {events: none}
