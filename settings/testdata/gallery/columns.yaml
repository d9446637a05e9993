version: 1
run: d
env: {"äö": x, B: [1]}
