# Two of twelve peers attack: every attack against every robust rule, for the tables in
# docs/lab/RECIPE-BENCHMARKS.md. The honest peers have the same step times, data and initial model in all runs,
# and only they are measured.
#
#   plain   the default recipe without a rule: trusts every neighbour
#   clip    clips the estimates that are farthest from the peer's own
#   trim    leaves out the largest and the smallest values of every parameter
#   nna     leaves out the estimates that are farthest from the peer's own
#   fragments  recipe trickle with clip, its only rule
#
# Each peer has eight neighbours, and some have both attackers among them. Tolerating two takes at least
# five neighbours.
#
#   starling testnet run testnet/networks/byzantine.yaml --quick
#   starling testnet run testnet/networks/byzantine.yaml --only alike,sign-flip --set runtime=process
version: 1
name: byzantine
description: two of twelve peers attack
seed: 1
runtime: virtual

peers:
  count: 12
  defaults:
    compute: {step: 40ms, jitter: 10%}
  groups:
    - {name: liars, select: "0, 6", attack: none}

topology: {graph: circulant, degree: 8}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.8
  stop: {time: 8s}

cases:
  - name: alike
    description: IID data
  - name: different
    description: classes in random shares (alpha 0.3)
    set:
      peers.defaults.data: {partition: dirichlet, alpha: 0.3}

sweep:
  peers.groups.liars.attack:
    - none
    - sign-flip
    - noise
    - alie
    - stale
    - equivocate
    - label-flip
    - explode
    - silence
    - slow-loris
    - flood
    - boast
  train.recipe:
    - {name: plain, recipe: auto}
    - {name: clip, recipe: auto, robust: clip, attackers: 2}
    - {name: trim, recipe: auto, robust: trim, attackers: 2}
    - {name: nna, recipe: auto, robust: nna, attackers: 2}
    - {name: fragments, recipe: trickle, robust: clip, attackers: 2}

seeds: 3

quick:
  cases: [alike]
  sweep: {peers.groups.liars.attack: [sign-flip]}
  seeds: 1

expect:
  - {metric: accuracy, recipe: plain, when: "attack = sign-flip", at_most: 0.3}
  - {metric: accuracy, recipe: plain, when: "attack = noise", at_most: 0.3}
  - {metric: accuracy, recipe: nna, when: "attack = sign-flip", at_least: 0.93}
  - {metric: accuracy, recipe: nna, when: "attack = noise", at_least: 0.93}
  - {metric: accuracy, recipe: nna, when: "attack = stale", at_least: 0.93}
  - {metric: accuracy, recipe: nna, when: "attack = equivocate", at_least: 0.93}
  - {metric: accuracy, recipe: nna, when: "attack = label-flip", at_least: 0.93}
  - {metric: accuracy, recipe: plain, when: "attack = explode", at_least: 0.93}

output: {events: none}
