# A flooding peer announces rounds far ahead and then restarts honest. Its neighbours must drop the announcements with
# the link, or they wait for those estimates.
version: 1
name: stale-announcements
seed: 7002189
peers: {count: 20, defaults: {compute: {step: 93ms}, link: {latency: 2ms, jitter: 1ms, loss: 10%}}}
topology: {graph: ring, seed: 7002189}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: backup
  stop: {time: 20s}
schedule:
  - {at: 3.515s, do: attack, peers: "11, 18", kind: flood, for: 1.278s}
  - {at: 4.793s, do: kill, peers: "11, 18", restart_after: 346ms}
output: {keep: none, events: none}
