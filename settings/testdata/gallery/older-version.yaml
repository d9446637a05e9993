version: 0
run: digits
