# Departures split a ring into components that reach different rounds. When they reconnect, the barrier must not
# deadlock with each waiting in its own round.
version: 1
name: rounds-apart-at-a-barrier
seed: 7000138
peers:
  count: 17
  defaults: {compute: {step: 184ms, law: occasional, probability: 10%, times: 10x}, link: {latency: 500us}}
  groups: [{name: slow, select: "0, 7, 9, 15", compute: {step: 10x}}]
topology: {graph: ring, seed: 7000138}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: barrier
  schedule: {kind: matching, seed: 17}
  stop: {time: 20s}
schedule:
  - {at: 4.092s, do: join, peers: "3, 16"}
  - {at: 8.815s, do: kill, peers: "1, 4, 9", restart_after: 7.229s}
  - {at: 11.685s, do: leave, peers: "7, 9, 11, 12, 14"}
output: {keep: none, events: none}
