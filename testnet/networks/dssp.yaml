# dssp matches the best fixed staleness bound (arXiv 1908.11848).
#
#   starling testnet run testnet/networks/dssp.yaml
version: 1
name: dssp
description: dssp against fixed staleness bounds
seed: 7
runtime: virtual

peers:
  count: 8
  defaults:
    compute: {step: 40ms, law: constant}

topology: {graph: full}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.8
  stop: {time: 14s, target: {metric: eval/loss, at_most: 0.18}}

cases:
  - name: random-10x
    description: one step in ten takes ten times as long
    set:
      peers.defaults.compute: {law: occasional, probability: 10%, times: 10x}
  - name: mixed
    description: half of the peers are 2.5 times slower
    set:
      peers.defaults.compute: {jitter: 10%}
      peers.groups: [{name: old, select: 0-3, compute: {step: 2.5x}}]

sweep:
  train.recipe:
    - dssp
    - {name: ssp-1, recipe: dssp, gap: {min: 1, max: 1}}
    - {name: ssp-3, recipe: dssp, gap: {min: 3, max: 3}}
    - {name: ssp-8, recipe: dssp, gap: {min: 8, max: 8}}
    - dpsgd
    - swift

seeds: 7

quick:
  sweep: {train.recipe: [dssp, ssp-8]}
  seeds: 3

expect:
  - {metric: time_to_target_s, recipe: dssp, of: "ssp-1, ssp-3, ssp-8", at_most: 1.1}
  - {metric: time_to_target_s, recipe: dssp, of: dpsgd, less_than: 1}

output: {events: none}
