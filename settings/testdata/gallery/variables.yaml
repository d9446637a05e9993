version: 1
run: ${RUN:?name the run}
train:
  lr: ${RATE}
  momentum: ${EMPTY:-0.25}
  weight_decay: ${MISSING}
  recipe: ${bad name}
env:
  A: "${LINES}"
  B: "${MISSING:-x} costs $$5 and ${EMPTY}"
  C: "$ alone, $NAME"
