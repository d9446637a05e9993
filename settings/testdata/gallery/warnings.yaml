version: 1
run: digits
topology: {graph: edges, edges: [[0, 1], [2, 3], [4, 5], [6, 7]]}
train:
  recipe: quorum
  mix: fresh
  late: carry
