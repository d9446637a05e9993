# An undecodable estimate is resent under a new sequence number, and the resend is lost. The retry must not use the
# old number, or both ends of the edge deadlock.
version: 1
name: lost-resend
seed: 2000131
peers:
  count: 13
  defaults:
    compute: {step: 62ms, law: occasional, probability: 10%, times: 10x}
    link: {latency: 3ms, jitter: 1.5ms, up: 800kbit, loss: 30%}
topology: {graph: exponential, seed: 2000131}
train:
  task: {dataset: digits, model: softmax, batch: 1}
  recipe: aau
  codec: {kind: slim}
  stop: {time: 20s}
output: {keep: none, events: none}
