version: 1
run: &name digits
env:
  A: *name
  <<: {B: c}
  C: !!str 4
