# One peer of a run. Train your script:  starling exec -f FILE -- python3 train.py
# Check this file:  starling config check FILE
# Commented-out keys show their defaults. All keys: starling config schema agent
version: 1
run: RUN                         # all peers that train together share this name
# name: lab-pc                   # display name; default: the host name

identity:
  key_file: KEY                  # this peer's identity; with a new key it is a new peer

# access:                        # who may join; default: any peer with the same run name and model
#   key_file: SECRET             # the same key on every peer; peers without it cannot join or inspect the run
#   allow: []                    # if set, only the peers with these IDs may join

network:
  listen: [/ip4/0.0.0.0/tcp/PORT, /ip4/0.0.0.0/udp/PORT/quic-v1, "/ip6/::/tcp/PORT", "/ip6/::/udp/PORT/quic-v1"]
  # announce: []                 # addresses to announce, behind a forwarded port
  # peers: []                    # lab.example.org:4001, or a line that an agent prints; one that answers is enough
  # relay: true                  # for members that cannot connect to each other; also relay_limit
  # discovery: {mdns: true}      # find peers of the run in the local network
  # dead_after: 5s               # a neighbour that is silent for this long counts as dead
  # upload_limit: 50MB/s         # for models, shared by all neighbours; 0: none; also download_limit

topology:
  graph: auto                    # full for up to 16 peers, then exponential; others: starling topology gen --help
  # degree: 4                    # of random-regular, small-world, circulant

train:                           # your script chooses the model, the data and the learning rate
  goal: sooner                   # more peers finish the run sooner; better: a lower loss in the same time
  batches: auto                  # peers divide each batch where that pays; or shared, or whole
  # min_peers: 0                 # hold the first step until this many peers are ready
  recipe: auto                   # how peers wait and mix: starling recipes
  compress: true                 # auto sends fewer bytes; the same on all peers
  balance: samples               # every sample counts equally, where a peer's number is known; or peers
  tune: true                     # for a table, choose the learning rate and its schedule
  # local_steps: 0               # between two mixes; 0: the recipe decides
  # seed: 1                      # of the run's random numbers
  # stop: {steps: 20000}         # or {time: 2h}; default: when the script ends

# data:                          # this peer's part of the data; default: all of it
#   index: 0
#   partitions: [{partition: iid}, {partition: iid}]

# worker:                        # with this section, starling up runs your script; without it, a built-in model
#   kind: exec                   # exec: this agent starts the script; attach: you do
#   command: [python3, train.py]

checkpoint:
  dir: CHECKPOINTS
  # every: 10s
  # keep: 3                      # the newest; the best one stays beside them

observe:
  http: HTTP                     # for browsers and starling status; /metrics, /healthz, /readyz; "" for none
  # events: {file: events.jsonl, level: window, rotate: 256MB, keep: 8}
