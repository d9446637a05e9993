version: 1
run: released-mesh-anchored
name: a
identity: {key_file: a.key}
network:
  listen: [/ip4/127.0.0.1/tcp/0]
  discovery: {mdns: false}
train:
  task: {dataset: digits, model: softmax}
  recipe: dpsgd
data:
  index: 0
  partitions: [{partition: iid, only_classes: [0, 1, 2, 3, 4]}, {partition: iid, only_classes: [5, 6, 7, 8, 9]}]
checkpoint: {dir: a.checkpoints, keep: 1}
observe: {http: ""}
