version: 1
name: small
seed: 42
peers:
  count: 8
  defaults:
    compute: {step: 40ms, jitter: 10%}
    link: {latency: 5ms}
  groups:
    - {name: homes, select: 4-7, link: {up: 10Mbit}}
    - {name: slow, select: "3, 5", compute: {step: 10x}, data: {only_classes: [7]}}
topology: {graph: ring}
train:
  recipe: quorum
  lr: 0.5
  stop: {time: 2s, target: {metric: eval/accuracy, at_least: 0.3}}
output: {keep: none}
