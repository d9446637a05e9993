"""Copies its model after the first session, and edits it after the second."""

import numpy as np
import starling
from output import show

model, seen = {"w": np.ones(2, "f4")}, []
for phase in range(3):
    with starling.session(model) as mesh:
        seen.append(float(model["w"][0]))
        model["w"] += 1
        mesh.step()
    if phase == 0:
        model = {"w": model["w"].copy()}
    if phase == 1:
        model["w"][:] = -5
show("seen", seen)
