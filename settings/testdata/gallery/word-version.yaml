version: one
run: digits
