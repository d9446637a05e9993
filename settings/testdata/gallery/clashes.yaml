version: 1
run: digits
train:
  recipe: quorum
  participation: true
  static_degrees: true
  mix: mutual
  late: carry
