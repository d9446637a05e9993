# After peers leave, the remaining graph has an eigenvalue below -1/3, where d2 with full_w diverges. Peers must check
# the spectrum whenever their graph changes.
version: 1
name: d2-spectrum-after-leave
seed: 8005107
peers: {count: 13, defaults: {compute: {step: 99ms}, link: {latency: 500us}}}
topology: {graph: exponential, seed: 8005107}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: d2
  full_w: true
  stop: {time: 20s}
schedule: [{at: 13.928s, do: leave, peers: "0, 2, 5, 7"}]
output: {keep: none, events: none}
