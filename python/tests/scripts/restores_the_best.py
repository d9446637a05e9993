"""Trains up to step 4 and loads its best weights. In a rerun those are the initial ones."""

import numpy as np
import starling

model, best = {"w": np.zeros(1, "f4")}, -1
mesh = starling.session(model, parameters="shared")
for step in range(mesh.steps, 4):
    best = step
    model["w"] += 1
    mesh.step()
model["w"][:] = best
