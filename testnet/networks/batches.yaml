# Shared batches against averaged models. Four peers train one job of 300 steps, and each has all the data. Every
# variant has the same model, batch, learning rate and step times. One machine needs 30 s for the job.
#
#   dpsgd   averages models, and waits for all neighbours
#   quorum  averages models, and waits for half of the neighbours
#   whole   recipe auto on whole batches: it averages models without waiting
#   shared  the peers divide each batch and sum their gradients, whatever that costs
#   auto    the settings of a new run: the peers share batches while that pays
#
#   starling testnet run batches
#   starling testnet run batches --set runtime=process --only straggler,whole,shared
version: 1
name: batches
description: shared batches against averaged models, with a straggler, slow links and a kill
seed: 42
runtime: virtual

peers:
  count: 4
  defaults:
    compute: {step: 100ms, jitter: 10%}
    data: {partition: all}

topology: {graph: full}

train:
  task: {dataset: digits, model: mlp-48, batch: 32}
  goal: sooner
  compress: true
  lr: 0.5
  lr_schedule: {kind: cosine, steps: 300}
  stop: {steps: 300, time: 60s, target: {metric: eval/loss, at_most: 0.2}}

cases:
  - {name: equal, description: four equal peers on fast links}
  - name: straggler
    description: one peer is ten times slower
    set: {peers.groups: [{name: slow, select: 3, compute: {step: 10x}}]}
  - name: slow-links
    description: uplinks of 1 Mbit/s with a latency of 20 ms
    set: {peers.defaults.link: {up: 1Mbit/s, latency: 20ms}}
  - name: kill
    description: one peer is killed after 2 s, and restarts 3 s later
    set: {schedule: [{at: 2s, do: kill, peers: 0, restart_after: 3s}]}

sweep:
  train.recipe:
    - dpsgd
    - quorum
    - {name: whole, recipe: auto, batches: whole}
    - {name: shared, recipe: auto, batches: shared}
    - {name: auto, recipe: auto, batches: auto}

expect:
  - {metric: shared_ratio, recipe: shared, at_least: 0.95}
  - {metric: shared_ratio, recipe: auto, when: "case = equal, straggler, kill", at_least: 0.95}
  - {metric: shared_ratio, recipe: auto, when: case = slow-links, at_most: 0.5}
  - {metric: loss, recipe: shared, of: whole, when: "case = equal, straggler, kill", at_most: 1.15}
  - claim: On fast links, sharing ends the job sooner than averaging
    metric: time_s
    recipe: shared
    of: dpsgd, quorum, whole
    when: case = equal, straggler, kill
    at_most: 0.6
  - claim: A straggler or a kill costs little more than the lost peer's work
    metric: time_s
    recipe: shared
    against: case = equal
    when: case = straggler, kill
    at_most: 1.4
  - claim: On slow links, averaging reaches the target sooner than sharing
    metric: time_to_target_s
    recipe: whole
    of: shared
    when: case = slow-links
    at_most: 0.5
  - {metric: time_to_target_s, recipe: auto, of: shared, when: case = slow-links, at_most: 0.5}
