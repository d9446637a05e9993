# What `starling demo` runs, once for every lane.
version: 1
name: demo
description: one slow peer alone has the images of one digit
seed: 42

peers:
  count: 8
  defaults:
    compute: {step: 20ms, jitter: 10%}
  groups:
    - {name: slow, select: 3, compute: {step: 10x}, data: {only_classes: [7]}}

topology: {graph: circulant, degree: 4}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  goal: sooner
  compress: true
  lr: 0.3
  stop: {time: 12s, target: {metric: eval/accuracy, at_least: 0.95}}

output: {keep: none}
