# A peer rejoins before the news of its death has crossed a link whose latency has dropped since. Its neighbours
# must learn of the death first, or they end the new link.
version: 1
name: rejoin-before-the-link-is-down
seed: 221
peers: {count: 3, defaults: {compute: {step: 55ms}}}
topology: {graph: star}
train: {recipe: quorum, stop: {time: 5s}}
schedule:
  - {at: 1s, do: link, peers: 2, link: {latency: 16ms}, for: 1s}
  - {at: 1.995s, do: kill, peers: 2, restart_after: 10ms}
