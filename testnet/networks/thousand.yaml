# A thousand peers on an exponential graph. Each holds one or two images, so none can learn the task alone. A hundred
# are five times slower. It takes about 20 s on one core and half a gigabyte of memory.
#
#   starling testnet run testnet/networks/thousand.yaml
version: 1
name: thousand
description: a thousand peers with one or two images each
seed: 1
runtime: virtual

peers:
  count: 1000
  defaults:
    compute: {step: 40ms, jitter: 20%}
  groups:
    - {name: slow, select: "random: 100", compute: {step: 5x}}

topology: {graph: exponential}

train:
  task: {dataset: digits, model: mlp-48, batch: 1}
  recipe: auto
  lr: 0.6
  stop: {time: 3s, target: {metric: eval/accuracy, at_least: 0.93}}

expect:
  - {metric: time_to_target_s, at_most: 3}
  - {metric: influence_min_ratio, at_least: 0.5}
