# A lost estimate is due for a retry that must wait for frames in flight. The peer must not keep requesting an
# immediate wake-up, which is a livelock.
version: 1
name: retry-livelock
seed: 200035
peers:
  count: 13
  defaults: {compute: {step: 111ms}, link: {latency: 72ms, jitter: 36ms, up: 800kbit, loss: 1%}}
  groups: [{name: slow, select: "1, 2, 8", compute: {step: 3x}}]
topology: {graph: exponential, seed: 200035}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: choco
  lr: 0.1
  stop: {time: 20s}
schedule: [{at: 2.353s, do: kill, peers: "2, 6, 10, 12", restart_after: 772ms}]
output: {keep: none, events: none}
