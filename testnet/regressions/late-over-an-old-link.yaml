# An estimate arrives just after its link went down, and the sender restarts its sequence numbers at 1. The late
# estimate must not make the new ones look old, or dbw stalls when it waits for all neighbours.
version: 1
name: late-over-an-old-link
seed: 6001432
peers: {count: 16, defaults: {compute: {step: 408ms, law: exponential}, link: {latency: 8ms, jitter: 4ms, loss: 1%}}}
topology: {graph: small-world, seed: 6001432}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: dbw
  budget: 912ms
  stop: {time: 20s}
schedule:
  - {at: 5.736s, do: kill, peers: "0, 4", restart_after: 6.422s}
  - {at: 546ms, do: slow, peers: "2, 13", compute: 20x, for: 240ms}
  - {at: 3.582s, do: pause, peers: "2, 4, 8, 11, 14", for: 4.099s}
  - {at: 13.29s, do: kill, peers: "6, 7, 8, 9, 12", restart_after: 4.891s, fresh: true}
  - {at: 6.386s, do: kill, peers: "5, 10, 13, 15", restart_after: 203ms}
output: {keep: none, events: none}
