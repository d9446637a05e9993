# With late: abort, a joining peer must keep its neighbours' answers for the round that it is about to adopt.
# Otherwise it waits for them forever.
version: 1
name: joining-peer-aborts
seed: 52000784
runtime: virtual
peers:
  count: 18
  defaults: {compute: {step: 77ms, law: exponential}, link: {latency: 14ms, jitter: 7ms, loss: 30%}}
  groups: [{name: slow0, select: 4, compute: {step: 1.5x}}]
topology: {graph: full}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: backup
  late: abort
  stop: {time: 20s}
schedule:
  - {at: 18.143s, do: join, peers: "1, 3, 13"}
  - {at: 8.559s, do: kill, peers: "3, 4, 12, 14", restart_after: 3.735s, fresh: true}
  - {at: 13.955s, do: join, peers: "2, 9, 14"}
  - {at: 14.567s, do: partition, groups: ["11, 13, 15", "0, 1, 2, 4, 6, 12, 14, 16"], for: 4.596s}
