# The main rows of grid.yaml on MNIST (60,000 images, of which every peer holds an eighth): one peer ten
# times slower, and the same when that peer alone has the digit 7. The files come with a Go module that this
# project requires. All of it takes about five minutes on two cores:
#
#   starling testnet run testnet/networks/grid-mnist.yaml
version: 1
name: grid-mnist
description: MNIST, one of eight peers is ten times slower
seed: 301
runtime: virtual

peers:
  count: 8
  mixing: 2%
  defaults:
    compute: {step: 40ms, jitter: 10%}
    link: {up: 1236Mbit/s, latency: 200us} # a publish to four neighbours takes a tenth of a step

topology: {graph: circulant, degree: 4}

train:
  task: {dataset: mnist, model: mlp-48, batch: 16}
  stop: {time: 48s, target: {metric: eval/accuracy, at_least: 0.93}}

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
  train.recipe: [dpsgd, backup, cutoff, quorum, pulse, auto]

tune:
  keys: {train.lr: [0.2, 0.4, 0.8, 1.6]}
  seeds: 1
  until_target: true

seeds: 3

quick:
  cases: [iid-10x]
  sweep: {train.recipe: [auto]}
  seeds: 1
  tune: {keys: {train.lr: [0.4]}, seeds: 1}

output: {events: none, keep: all}
