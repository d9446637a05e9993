# Validates the simulator against real peers. Peer 7 is five times slower. A script runs this manifest in virtual time
# and with one process per peer, and prints both times:
#
#   scripts/real-vs-virtual.sh
#
# Steps take 40 ms, so that two cores can run eight peers. The three runs of every recipe differ in their
# seeds; medians are compared. The target is a loss, because accuracy on 360 images is too coarse.
version: 1
name: real-vs-virtual
description: one of eight peers is five times slower
seed: 42
runtime: virtual

peers:
  count: 8
  defaults:
    compute: {step: 40ms, jitter: 10%}
  groups:
    - {name: slow, select: 7, compute: {step: 5x}}

topology: {graph: circulant, degree: 4}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.3
  stop: {time: 16s, target: {metric: eval/loss, at_most: 0.35}}

sweep:
  train.recipe: [dpsgd, backup, dybw, quorum]
seeds: 3

expect:
  - {metric: round_s, recipe: backup, of: dpsgd, at_most: 0.6}
  - {metric: time_to_target_s, recipe: quorum, of: dpsgd, at_most: 0.6}
