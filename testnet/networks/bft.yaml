# Two of nine peers attack. The default does not withstand flipped signs: it reports the suspects and names the
# robust rule. The last three cases have no attacker and measure what that rule would cost as a default.
#
#   starling testnet run testnet/networks/bft.yaml
version: 1
name: bft
description: what a robust rule gains under attack and costs without
seed: 7
runtime: virtual

peers:
  count: 9
  defaults:
    compute: {step: 40ms, jitter: 10%}

topology: {graph: full}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.8
  stop: {time: 10s, target: {metric: eval/loss, at_most: 0.2}}

cases:
  - {name: sign-flip, set: {peers.groups: [{name: liars, select: "0, 4", attack: sign-flip}]}}
  - {name: explode, set: {peers.groups: [{name: liars, select: "0, 4", attack: explode}]}}
  - {name: silence, set: {peers.groups: [{name: liars, select: "0, 4", attack: silence}]}}
  - {name: honest}
  - {name: skewed, set: {peers.defaults.data: {partition: dirichlet, alpha: 0.1}}}
  - {name: exclusive, set: {peers.groups: [{name: owner, select: 3, data: {only_classes: [7]}}]}}

sweep:
  train.recipe:
    - auto
    - {name: auto-nna, recipe: auto, robust: nna, attackers: 2}
seeds: 3

quick:
  cases: [sign-flip, exclusive]
  seeds: 1

expect:
  - {metric: accuracy, recipe: auto-nna, when: case = sign-flip, at_least: 0.95}
  - {metric: accuracy, when: case = explode, at_least: 0.93}
  - {metric: accuracy, when: case = silence, at_least: 0.95}
  - {metric: accuracy, when: case = honest, at_least: 0.95}
  - {metric: recall/7, recipe: auto, when: case = exclusive, at_least: 0.95}
  - {metric: recall/7, recipe: auto-nna, when: case = exclusive, at_most: 0.5}

output: {events: none}
