# dbw needs no tuning and matches the best fixed number of backups (arXiv 2004.14696). The variants fixed-N mix as
# dbw does and differ only in the wait; the others are the recipes that take a fixed number.
#
#   starling testnet run testnet/networks/dbw.yaml
version: 1
name: dbw
description: dbw against fixed numbers of backups, with exponential step times
seed: 7
runtime: virtual

peers:
  count: 8
  defaults:
    compute: {step: 40ms, law: exponential}

topology: {graph: full}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  stop: {time: 20s, target: {metric: eval/loss, at_most: 0.18}}

sweep:
  train.recipe:
    - dbw
    - {name: fixed-1, recipe: dbw, wait: {quorum: 1}}
    - {name: fixed-3, recipe: dbw, wait: {quorum: 3}}
    - {name: fixed-5, recipe: dbw, wait: {quorum: 5}}
    - {name: static-1, recipe: quorum, weights: constant, wait: {quorum: 1}}
    - {name: static-3, recipe: quorum, weights: constant, wait: {quorum: 3}}
    - {name: static-5, recipe: quorum, weights: constant, wait: {quorum: 5}}
    - {name: sync-3of7, recipe: backup, wait: {fraction: 0.43}}
    - {name: sync-5of7, recipe: backup, wait: {fraction: 0.71}}
    - {name: all, recipe: dpsgd}
  train.lr: [0.2, 0.8]

seeds: 7

quick:
  sweep: {train.recipe: [dbw, fixed-1], train.lr: [0.8]}
  seeds: 3

expect:
  - {metric: time_to_target_s, recipe: dbw, of: "fixed-1, fixed-3, fixed-5", at_most: 1.1}
  - {metric: time_to_target_s, recipe: dbw, of: "static-1, static-3, static-5", at_most: 0.8}
  - {metric: time_to_target_s, recipe: dbw, of: "sync-3of7, sync-5of7, all", at_most: 0.9}

output: {events: none}
