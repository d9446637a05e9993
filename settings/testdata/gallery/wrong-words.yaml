version: 1
run: digits
topology: {graph: rings}
train:
  recipe: quorm
  batch_sise: 4
  mix: lates
  task: {dataset: digit, model: mlp-x, kind: classfication}
peers:
  - {name: slow, sel: 3}
  - {select: 4, data: {partition: dirichlet}, compute: {law: exponental}}
