# cutoff beats the best fixed cutoff when groups of peers slow down together (arXiv 1803.04209). The variants fixed-N
# mix as cutoff does and differ only in the wait; the others are the recipes that take a fixed number.
#
#   starling testnet run testnet/networks/cutoff.yaml
version: 1
name: cutoff
description: cutoff against fixed cutoffs, with correlated step times
seed: 7
runtime: virtual

peers:
  count: 8
  defaults:
    compute: {step: 40ms, jitter: 10%}

topology: {graph: full}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  lr: 0.8
  stop: {time: 10s, target: {metric: eval/loss, at_most: 0.18}}

cases:
  - name: two-groups
    description: four peers and two others are six times slower for a second at a time
    set:
      schedule:
        - {every: 1500ms, do: slow, peers: 0-3, compute: 6x, for: 1s}
        - {every: 2200ms, do: slow, peers: 6-7, compute: 6x, for: 1s}
  - name: majority
    description: five peers are ten times slower for one second in two
    set:
      schedule: [{every: 2s, do: slow, peers: 0-4, compute: 10x, for: 1s}]

sweep:
  train.recipe:
    - cutoff
    - {name: fixed-1, recipe: cutoff, wait: {quorum: 1}}
    - {name: fixed-2, recipe: cutoff, wait: {quorum: 2}}
    - {name: fixed-3, recipe: cutoff, wait: {quorum: 3}}
    - {name: fixed-4, recipe: cutoff, wait: {quorum: 4}}
    - {name: fixed-5, recipe: cutoff, wait: {quorum: 5}}
    - {name: fixed-6, recipe: cutoff, wait: {quorum: 6}}
    - {name: quorum-1, recipe: quorum, wait: {quorum: 1}}
    - {name: quorum-3, recipe: quorum, wait: {quorum: 3}}
    - {name: quorum-5, recipe: quorum, wait: {quorum: 5}}
    - {name: sync-3of7, recipe: backup, wait: {fraction: 0.43}}
    - {name: sync-5of7, recipe: backup, wait: {fraction: 0.71}}
    - {name: all, recipe: dpsgd}

seeds: 7

quick:
  cases: [two-groups]
  sweep: {train.recipe: [cutoff, fixed-1, fixed-3, sync-3of7]}
  seeds: 3

expect:
  - {metric: time_to_target_s, recipe: cutoff, of: "fixed-1, fixed-2, fixed-3", less_than: 1}
  - {metric: time_to_target_s, recipe: cutoff, of: "fixed-4, fixed-5, fixed-6", less_than: 1}
  - {metric: time_to_target_s, recipe: cutoff, of: "quorum-1, quorum-3, quorum-5", at_most: 0.9}
  - {metric: time_to_target_s, recipe: cutoff, of: "sync-3of7, sync-5of7, all", less_than: 1}

output: {events: none}
