# An expelled peer is killed and restored. It must drop the bias corrections for its former neighbours, or it drifts
# without bound.
version: 1
name: isolated-peer-corrections
seed: 2000164
peers: {count: 5, defaults: {compute: {step: 26ms}, link: {latency: 500us}}}
topology: {graph: circulant, seed: 2000164}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: d2
  stop: {time: 20s}
schedule:
  - {at: 1.818s, do: attack, peers: 4, kind: explode, for: 124ms}
  - {at: 1.942s, do: kill, peers: 4, restart_after: 254ms}
output: {keep: none, events: none}
