version: 1
run: d
learn: 3
