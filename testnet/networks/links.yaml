# Fragments against whole models on three uplinks, with and without a peer that is ten times slower. The model has
# 50,890 parameters and a step takes 1 ms, so sending it takes as many steps as sending 25 M parameters at 0.5 s a
# step: 81 at 20 Mbit/s. The latency is scaled alike, from 25 ms. `starling report` draws the plots.
#
#   starling testnet run testnet/networks/links.yaml
version: 1
name: links
description: loss over time at 20, 100 and 1,000 Mbit/s
seed: 11
runtime: virtual

peers:
  count: 4
  defaults:
    compute: {step: 1ms, jitter: 10%}
    link: {up: 20Mbit/s, latency: 50us}
  groups:
    - {name: slow, select: 3, compute: {step: 1x}}

topology: {graph: full}

train:
  task: {dataset: mnist, model: mlp-64, batch: 8}
  lr: 0.2
  stop: {time: 1200ms, target: {metric: eval/loss, at_most: 0.25}}

cases:
  - {name: 20Mbit}
  - {name: 100Mbit, set: {peers.defaults.link.up: 100Mbit/s}}
  - {name: 1000Mbit, set: {peers.defaults.link.up: 1000Mbit/s}}
  - {name: 20Mbit-straggler, set: {peers.groups.slow.compute.step: 10x}}
  - {name: 100Mbit-straggler, set: {peers.defaults.link.up: 100Mbit/s, peers.groups.slow.compute.step: 10x}}
  - {name: 1000Mbit-straggler, set: {peers.defaults.link.up: 1000Mbit/s, peers.groups.slow.compute.step: 10x}}

sweep:
  train.recipe: [trickle, auto, dpsgd, local, noloco]

quick:
  cases: [20Mbit-straggler]
  sweep: {train.recipe: [trickle]}

expect:
  - {metric: time_to_target_s, recipe: trickle, at_most: 0.65}
