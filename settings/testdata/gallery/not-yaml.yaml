version: 1
run: digits
train: {recipe: quorum
  lr: 0.1
