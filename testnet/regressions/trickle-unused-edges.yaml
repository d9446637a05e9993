# With regular step times, a fragment was busy whenever a slow neighbour was ready, and a near neighbour reset the
# scales that a distant one needed. The ring fell into two parts.
version: 1
name: storm-56
seed: 56
runtime: virtual
peers:
  count: 13
  defaults:
    compute:
      step: 101ms
    link:
      latency: 4ms
  groups:
    - name: slow0
      select: 1, 5, 10
      compute:
        step: 3x
    - name: slow1
      select: 4, 10, 12
      compute:
        step: 3x
topology:
  graph: ring
  seed: 56
train:
  task:
    dataset: digits
    scale: standard
    test_fraction: 0.2
    model: softmax
    batch: 1
  recipe: trickle
  lr: 0.1
  stop:
    time: 20s
schedule:
  - at: 7.806s
    do: kill
    peers: 4, 9
    restart_after: 6.849s
    fresh: true
  - at: 3.976s
    do: pause
    peers: "10"
    for: 208ms
  - at: 2.697s
    do: pause
    peers: 4, 6, 9
    for: 1.347s
  - at: 17.802s
    do: join
    peers: "3"
seeds: 1
output:
  dir: runs
  keep: none
  events: none
