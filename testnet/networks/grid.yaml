# Every recipe in every case; see docs/lab/RECIPE-BENCHMARKS.md. Each case changes one thing in one of two base
# cases: iid (equal speeds, IID data) and exclusive (peer 3 is ten times slower and the only one with the digit 7). The
# learning rate is tuned for each recipe and case on separate seeds.
#
# A subset that takes seconds:
#
#   starling testnet run testnet/networks/grid.yaml --quick
#
# The full grid, which --resume continues after an interruption:
#
#   starling testnet run testnet/networks/grid.yaml
version: 1
name: grid
description: every recipe under stragglers, with exclusive data, on slow links and under churn
seed: 101
runtime: virtual

peers:
  count: 8
  mixing: 2%
  defaults:
    compute: {step: 40ms, jitter: 10%}
    link: {up: 117Mbit/s, latency: 200us} # a publish to four neighbours takes a tenth of a step

topology: {graph: circulant, degree: 4}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  stop: {time: 24s, target: {metric: eval/loss, at_most: 0.18}}

cases:
  - name: iid
    description: no peer is slow, IID data; the base for the following cases
  - name: iid-4x
    description: one peer is four times slower
    set:
      peers.groups: [{name: slow, select: 3, compute: {step: 4x}}]
  - name: iid-10x
    description: one peer is ten times slower
    set:
      peers.groups: [{name: slow, select: 3, compute: {step: 10x}}]
  - name: iid-quarter-3x
    description: a quarter of the peers is three times slower
    set:
      peers.groups: [{name: slow, select: "1, 5", compute: {step: 3x}}]
  - name: iid-random-10x
    description: every tenth step takes ten times as long
    set:
      peers.defaults.compute: {law: occasional, probability: 10%, times: 10x}
  - name: iid-exponential
    description: step times are exponential
    set:
      peers.defaults.compute: {law: exponential}
  - name: dirichlet
    description: classes in random shares (alpha 0.1), no peer is slow
    set:
      peers.defaults.data: {partition: dirichlet, alpha: 0.1}
  - name: iid-fast
    description: unlimited uplinks
    set:
      peers.defaults.link: {up: 0, latency: 200us}
  - name: iid-slow-link
    description: a publish takes half a step, and 20 ms to arrive
    set:
      peers.defaults.link: {up: 23.3Mbit/s, latency: 20ms}
  - name: iid-comm-1to1
    description: a publish takes as long as a step
    set:
      peers.defaults.link: {up: 11.7Mbit/s, latency: 2ms}
  - name: iid-comm-1to5
    description: a publish takes as long as five steps
    set:
      peers.defaults.link: {up: 2.33Mbit/s, latency: 2ms}
  - name: iid-death
    description: peer 2 dies after 1 s
    set:
      schedule: [{at: 1s, do: kill, peers: 2}]
  - name: iid-joiner
    description: peer 5 joins after 1 s
    set:
      schedule: [{at: 1s, do: join, peers: 5}]
  - name: exclusive
    description: peer 3 is ten times slower and alone has the digit 7; the base for the following cases
    set:
      until_target: false # recall is measured at the end
      peers.groups: [{name: slow, select: 3, compute: {step: 10x}, data: {only_classes: [7]}}]
  - name: exclusive-even
    description: peer 3 alone has the digit 7 and no peer is slow; the baseline for recall
    set:
      until_target: false # recall is measured at the end
      peers.groups: [{name: slow, select: 3, compute: {step: 1x}, data: {only_classes: [7]}}]
  - name: exclusive-4x
    description: peer 3 is four times slower
    set:
      peers.groups: [{name: slow, select: 3, compute: {step: 4x}, data: {only_classes: [7]}}]
  - name: exclusive-random-10x
    description: no permanent straggler, every tenth step takes ten times as long
    set:
      peers.groups: [{name: slow, select: 3, compute: {step: 1x}, data: {only_classes: [7]}}]
      peers.defaults.compute: {law: occasional, probability: 10%, times: 10x}
  - name: exclusive-fast
    description: unlimited uplinks
    set:
      peers.defaults.link: {up: 0, latency: 200us}
      peers.groups: [{name: slow, select: 3, compute: {step: 10x}, data: {only_classes: [7]}}]
  - name: exclusive-slow-link
    description: a publish takes half a step, and 20 ms to arrive
    set:
      peers.defaults.link: {up: 23.3Mbit/s, latency: 20ms}
      peers.groups: [{name: slow, select: 3, compute: {step: 10x}, data: {only_classes: [7]}}]
  - name: exclusive-comm-1to1
    description: a publish takes as long as a step
    set:
      peers.defaults.link: {up: 11.7Mbit/s, latency: 2ms}
      peers.groups: [{name: slow, select: 3, compute: {step: 10x}, data: {only_classes: [7]}}]
  - name: exclusive-comm-1to5
    description: a publish takes as long as five steps
    set:
      peers.defaults.link: {up: 2.33Mbit/s, latency: 2ms}
      peers.groups: [{name: slow, select: 3, compute: {step: 10x}, data: {only_classes: [7]}}]
  - name: exclusive-death
    description: peer 2 dies after 1 s
    set:
      peers.groups: [{name: slow, select: 3, compute: {step: 10x}, data: {only_classes: [7]}}]
      schedule: [{at: 1s, do: kill, peers: 2}]
  - name: exclusive-joiner
    description: peer 5 joins after 1 s
    set:
      peers.groups: [{name: slow, select: 3, compute: {step: 10x}, data: {only_classes: [7]}}]
      schedule: [{at: 1s, do: join, peers: 5}]
  - name: dirichlet-10x
    description: classes in random shares (alpha 0.1), one peer is ten times slower
    set:
      peers.defaults.data: {partition: dirichlet, alpha: 0.1}
      peers.groups: [{name: slow, select: 3, compute: {step: 10x}}]

sweep:
  train.recipe:
    - dpsgd
    - barrier
    - backup
    - dybw
    - aau
    - dbw
    - cutoff
    - dssp
    - budget
    - d2
    - gt
    - quorum
    - auto
    - pulse
    - swift
    - adpsgd
    - sgp
    - dasgd
    - local
    - choco
    - noloco
    - trickle

tune:
  keys: {train.lr: [0.2, 0.4, 0.57, 0.8, 1.13, 1.6, 2.26, 3.2]}
  seeds: 2
  until_target: true

seeds: 5

quick:
  cases: [iid, iid-10x, exclusive, exclusive-even]
  sweep: {train.recipe: [dpsgd, backup, quorum, pulse, auto]}
  seeds: 2
  tune: {keys: {train.lr: [0.8, 1.6]}, seeds: 1}

output: {events: none, keep: all}
