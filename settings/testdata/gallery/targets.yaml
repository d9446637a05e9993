version: 1
run: digits
train:
  stop: {target: {metric: eval/accuracy, at_most: 0.9}}
  task: {path: no/such/file.csv, dataset: csv, label: 7, classes: [1, 2]}
  pulse: {jump: true}
