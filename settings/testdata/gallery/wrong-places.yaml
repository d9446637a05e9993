version: 1
run: digits
train:
  batch: 16
  quorum: 3
network:
  token: s3cret
  local_steps: 4
