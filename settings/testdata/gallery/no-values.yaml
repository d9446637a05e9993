version: 1
run:
train:
  recipe:
  task:
network:
  listen:
peers:
  -
