# The main cases of grid.yaml with one process per peer on loopback. Agents sleep to emulate slower machines and
# exchange estimates over libp2p. Learning rates are those that grid.yaml tuned. It takes half an hour:
#
#   starling testnet run testnet/networks/grid-real.yaml --set runtime=process
version: 1
name: grid-real
description: real processes, one of eight peers is ten times slower
seed: 401
runtime: virtual

peers:
  count: 8
  defaults:
    compute: {step: 40ms, jitter: 10%} # two cores can run eight peers

topology: {graph: circulant, degree: 4}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  stop: {time: 24s, target: {metric: eval/loss, at_most: 0.18}}

cases:
  - name: iid
    description: no peer is slow, IID data
  - name: iid-10x
    description: one peer is ten times slower
    set:
      peers.groups: [{name: slow, select: 3, compute: {step: 10x}}]
  - name: exclusive
    description: peer 3 is ten times slower and alone has the digit 7
    set:
      peers.groups: [{name: slow, select: 3, compute: {step: 10x}, data: {only_classes: [7]}}]
  - name: exclusive-even
    description: peer 3 alone has the digit 7 and no peer is slow
    set:
      peers.groups: [{name: slow, select: 3, compute: {step: 1x}, data: {only_classes: [7]}}]

sweep:
  train.recipe:
    - {name: dpsgd, recipe: dpsgd, lr: 0.8}
    - {name: backup, recipe: backup, lr: 0.8}
    - {name: quorum, recipe: quorum, lr: 1.6}
    - {name: pulse, recipe: pulse, lr: 1.6}
    - {name: auto, recipe: auto, lr: 1.13}

seeds: 3

quick:
  cases: [exclusive]
  seeds: 1

output: {events: none, keep: all}
