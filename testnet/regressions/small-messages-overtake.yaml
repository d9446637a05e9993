# Two of five peers are slow, and their intents overtake their estimates. A peer that gets a positive intent must wait
# for the estimate, or the slow peers are never mixed.
version: 1
name: small-messages-overtake
seed: 115
peers:
  count: 5
  defaults: {compute: {step: 110ms}}
  groups:
    - {name: slow, select: "0, 1", compute: {step: 3x}}
topology: {graph: full}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: backup
  stop: {time: 20s}
output: {keep: none, events: none}
