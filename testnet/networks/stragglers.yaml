# Eight equal peers, but peer 3 is ten times slower. The same network is run with six recipes on the same
# step times, the same data and the same start.
#
#   dpsgd   waits for all neighbours: every peer runs at the speed of the slow peer
#   backup  waits for three of four neighbours; both ends of an edge agree on what is mixed
#   dybw    the same with a number of backup neighbours that follows from the speeds
#   quorum  waits for half of its neighbours, and mixes the latest estimate of all of them
#   pulse   the same, and the slow peer publishes and mixes in the middle of its steps
#   auto    the default: pulse at the pace of the fastest peer, with a bound on the weight of slow peers
#
#   starling testnet run testnet/networks/stragglers.yaml
#   starling testnet run testnet/networks/stragglers.yaml --set runtime=process
version: 1
name: stragglers
description: one of eight peers is ten times slower
seed: 42
runtime: virtual

peers:
  count: 8
  defaults:
    compute: {step: 40ms, jitter: 10%}
  groups:
    - {name: slow, select: 3, compute: {step: 10x}}

topology: {graph: circulant, degree: 4}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.8
  stop: {time: 20s, target: {metric: eval/accuracy, at_least: 0.95}}

sweep:
  train.recipe:
    - dpsgd
    - backup
    - dybw
    - quorum
    - pulse
    # The default has the settings of a new run.
    - {name: auto, recipe: auto, goal: sooner, compress: true}

expect:
  - {metric: steps_per_s, recipe: quorum, of: dpsgd, at_least: 5}
  - {metric: steps_per_s, recipe: pulse, of: dpsgd, at_least: 5}
  - {metric: time_to_target_s, recipe: quorum, of: dpsgd, at_most: 0.5}
  - {metric: time_to_target_s, recipe: pulse, of: dpsgd, at_most: 0.35}
  - {metric: influence_min_ratio, recipe: pulse, at_least: 0.5}
  - {metric: accuracy_min, recipe: pulse, at_least: 0.94}
  - {metric: time_to_target_s, recipe: auto, of: dpsgd, at_most: 0.35}
  - {metric: time_to_target_s, recipe: auto, of: pulse, at_most: 1}
  - {metric: influence_min_ratio, recipe: auto, at_least: 0.5}
  - {metric: accuracy_min, recipe: auto, at_least: 0.94}
