# Four peers finish together and each closes its round with the first estimate, forming two pairs that never mix. A
# peer must keep its round open for a neighbour that it has missed for long.
version: 1
name: two-pairs
seed: 50370
peers:
  count: 4
  defaults: {compute: {step: 61ms}, link: {latency: 500us}}
topology: {graph: full}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: aau
  lr: 0.1
  stop: {time: 20s}
output: {keep: none, events: none}
