# A network in a file:  starling testnet run NAME.yaml
# All keys:             starling config schema testnet      Recipes: starling recipes
version: 1
name: NAME
description: eight peers, one of them slow and sole owner of a class
seed: 42                         # every random choice derives from it
runtime: virtual                 # virtual: simulated clock, deterministic
                                 # inproc: real libp2p in one process; process: one process per peer

peers:
  count: 8
  defaults:
    compute: {step: 40ms, jitter: 10%}
    # link: {latency: 1ms}       # also up and down, as in 20Mbit/s
  groups:                        # peers that differ; select: 3, 4-7, "random: 2", all
    - {name: slow, select: 3, compute: {step: 10x}, data: {only_classes: [7]}}

topology: {graph: circulant, degree: 4}

train:
  task: {dataset: digits, model: mlp-48, batch: 16}
  goal: sooner                   # as in a new run: the peers share a clock and raise the learning rate
  # batches: auto                # or divide each batch; needs graph: full, and data: {partition: all}
  compress: true                 # as in a new run: auto sends fewer bytes
  lr: 0.3
  stop: {time: 20s, target: {metric: eval/accuracy, at_least: 0.95}}

# schedule:                      # faults, and when they occur
#   - {at: 5s, do: pause, peers: 5, for: 3s}
#   - {at: 10s, do: kill, peers: "random: 1", restart_after: 2s}

sweep:                           # every combination of these values is run
  train.recipe: [dpsgd, quorum, auto]
# seeds: 5                       # number of seeds for each combination

expect:                          # exit code 4 when one fails
  - {metric: time_to_target_s, recipe: auto, of: dpsgd, at_most: 0.5}
  - {metric: recall/7, recipe: auto, at_least: 0.9}
