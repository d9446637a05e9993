version: 1
run: digits
train:
  lr: 0.1
  recipe: quorum
  lr: 0.2
run: again
