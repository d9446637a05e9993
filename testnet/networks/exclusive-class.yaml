# Peer 3 is ten times slower and the only one with images of the digit 7. A recipe that drops the slow peer loses that
# class, while accuracy and consensus distance look healthy; influence_min_ratio reveals it. Both runs wait for two of
# four neighbours and differ in the mix set:
#
#   fresh   only neighbours with a new estimate: the slow peer loses its influence
#   latest  the latest estimate of every neighbour
#
#   starling testnet run testnet/networks/exclusive-class.yaml
version: 1
name: exclusive-class
description: the slow peer alone holds one class
seed: 42
runtime: virtual

peers:
  count: 8
  defaults:
    compute: {step: 40ms, jitter: 10%}
  groups:
    - {name: slow, select: 3, compute: {step: 10x}, data: {only_classes: [7]}}

topology: {graph: circulant, degree: 4}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  recipe: quorum
  lr: 1.2
  stop: {time: 12s, target: {metric: eval/accuracy, at_least: 0.95}}

sweep:
  train.mix: [fresh, latest]
seeds: 3

expect:
  - {metric: recall/7, when: mix = latest, at_least: 0.9}
  - {metric: recall/7, when: mix = fresh, at_most: 0.9}
  - {metric: influence_min_ratio, when: mix = fresh, at_most: 0.4}
