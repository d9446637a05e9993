# version: 1
# run: digits
