# Four equal peers, of which one has a slow connection. The other three must keep their pace, and a class that only
# that peer has must stay in the model.
#
#   starling testnet run testnet/networks/slow-link.yaml
version: 1
name: slow-link
description: one peer of four on a slow connection
seed: 1
runtime: virtual

peers:
  count: 4
  defaults:
    compute: {step: 20ms, jitter: 10%}

topology: {graph: full}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.8
  stop: {time: 20s, target: {metric: eval/loss, at_most: 0.18}}
until_target: true

cases:
  - {name: none}
  - {name: down, set: {peers.groups: [{name: slow, select: 0, link: {down: 800kbit}}]}}
  - {name: up, set: {peers.groups: [{name: slow, select: 0, link: {up: 800kbit}}]}}
  - {name: both, set: {peers.groups: [{name: slow, select: 0, link: {up: 800kbit, down: 800kbit}}]}}
  - name: both-skewed
    set:
      peers.defaults.data: {partition: dirichlet, alpha: 0.1}
      peers.groups: [{name: slow, select: 0, link: {up: 800kbit, down: 800kbit}}]
  - name: both-owner
    set: {peers.groups: [{name: slow, select: 0, link: {up: 800kbit, down: 800kbit}, data: {only_classes: [7]}}]}

sweep:
  train.recipe:
    - dpsgd
    - quorum
    - pulse
    - trickle
    - auto
    # The settings of a new run.
    - {name: new-run, recipe: auto, goal: sooner, compress: true}
seeds: 9

quick:
  sweep: {train.recipe: [auto, new-run]}

expect:
  - {metric: time_to_target_s, recipe: auto, when: case = down, at_most: 1.8}
  - {metric: time_to_target_s, recipe: auto, when: case = up, at_most: 1.8}
  - {metric: time_to_target_s, recipe: auto, when: case = both, at_most: 1.9}
  - {metric: time_to_target_s, recipe: auto, when: case = both-skewed, at_most: 3.5}
  - {metric: recall/7, recipe: auto, when: case = both-owner, at_least: 0.85}
  - {metric: time_to_target_s, recipe: new-run, when: case = down, at_most: 1.8}
  - {metric: time_to_target_s, recipe: new-run, when: case = up, at_most: 1.8}
  - {metric: time_to_target_s, recipe: new-run, when: case = both, at_most: 1.9}
  - {metric: time_to_target_s, recipe: new-run, when: case = both-skewed, at_most: 3.5}

output: {events: none}
