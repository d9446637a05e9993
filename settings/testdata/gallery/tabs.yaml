version: 1
run: äöü
env: {"ä": x, B: [1]}
train:
	lr: 1
