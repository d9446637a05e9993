# dasgd saves time when messages are slow, because peers train while estimates travel (arXiv 2006.00441).
#
#   starling testnet run testnet/networks/dasgd.yaml
version: 1
name: dasgd
description: dasgd against waiting for messages and against mixing stale estimates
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
  stop: {time: 18s, target: {metric: eval/loss, at_most: 0.18}}

cases:
  - name: latency-36ms
    description: a message takes most of a step
    set:
      peers.defaults.link: {latency: 36ms}
  - name: latency-80ms
    description: a message takes two steps
    set:
      peers.defaults.link: {latency: 80ms}
  - name: latency-200ms
    description: a message takes five steps
    set:
      peers.defaults.link: {latency: 200ms}
  - name: uplink-5mbit
    description: sending to all neighbours takes four steps
    set:
      peers.defaults.link: {up: 5Mbit/s}

sweep:
  train.recipe:
    - dasgd
    - dpsgd
    - swift

seeds: 7

quick:
  cases: [latency-200ms, uplink-5mbit]
  sweep: {train.recipe: [dasgd, dpsgd]}
  seeds: 3

expect:
  - {metric: time_to_target_s, recipe: dasgd, of: "dpsgd, swift", at_most: 0.85}
  - {metric: time_to_target_s, recipe: dasgd, of: "dpsgd, swift", when: case = latency-200ms, at_most: 0.4}

output: {events: none}
