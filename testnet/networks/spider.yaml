# The SPIDER gradient estimator against mini-batch SGD, each at its best learning rate.
#
#   starling testnet run testnet/networks/spider.yaml
#
# A virtual step takes compute.step whatever it computes, so times compare steps. Per step, sgd evaluates 16 gradients,
# spider 40 on average and sgd-40 the same: compare those two for equal work.
version: 1
name: spider
description: variance reduction against plain and larger mini-batches
seed: 42
runtime: virtual

peers:
  count: 4
  mixing: 0%  # only steps take time
  defaults:
    compute: {step: 10ms}
    link: {latency: 0s}

topology: {graph: full}

train:
  task: {dataset: digits, batch: 16}
  local_steps: 4
  stop: {time: 6s, target: {metric: eval/loss, at_most: 0.14}}

sweep:
  train.task.model: [softmax, mlp-48]
  train.recipe:
    - {name: sgd, recipe: dpsgd}
    - {name: sgd-40, recipe: dpsgd, task: {batch: 40}}
    - {name: spider, recipe: dpsgd, estimator: {kind: spider}}

tune:
  keys: {train.lr: [0.2, 0.4, 0.8, 1.6, 3.2, 6.4, 12.8]}
  until_target: true

seeds: 5

quick:
  sweep: {train.task.model: [softmax]}
  seeds: 1
  tune: {keys: {train.lr: [3.2]}, seeds: 1}

expect:
  - {metric: accuracy, at_least: 0.95}
  - {metric: time_to_target_s, recipe: spider, of: sgd, at_most: 1.5}

output: {events: none}
