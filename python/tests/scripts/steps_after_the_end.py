"""Calls mesh.step without checking: steps_after_the_end.py STEPS|endless GRACE"""

import itertools
import sys

import numpy as np
import starling
from output import show

starling.mesh.GRACE = float(sys.argv[2])
model = {"w": np.zeros(1, "f4")}
with starling.session(model) as mesh:
    for _ in itertools.count() if sys.argv[1] == "endless" else range(int(sys.argv[1])):
        model["w"] += 1
        mesh.step()
show("ends", mesh.steps)
