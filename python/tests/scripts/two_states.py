"""Registers other state in each of two sessions."""

import numpy as np
import starling
from output import show
from part import Optimizer

model, first, second = {"w": np.zeros(1, "f4")}, Optimizer(steps=0), Optimizer(steps=0)
for name, part in ("first", first), ("second", second):
    with starling.session(model) as mesh:
        mesh.state.add(**{name: part})
        model["w"] += 1
        part["steps"] += 1
        mesh.step()
show("ends", [first["steps"], second["steps"]])
