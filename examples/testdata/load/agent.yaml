version: 1
run: lab
