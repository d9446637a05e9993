# Four peers pause until they are removed from the member list. When they return, both ends of each link must agree on
# its push-sum totals, or these links absorb all mass.
version: 1
name: push-sum-reconnect
seed: 11002425
peers: {count: 12, defaults: {compute: {step: 134ms}, link: {latency: 52ms, jitter: 26ms, up: 800kbit, loss: 1%}}}
topology: {graph: circulant, seed: 11002425}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: sgp
  stop: {time: 20s}
schedule: [{at: 15.085s, do: pause, peers: "1, 3, 7, 11", for: 5.052s}]
output: {keep: none, events: none}
