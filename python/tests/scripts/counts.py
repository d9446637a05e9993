"""Counts its steps in a tensor that stays at this peer: counts.py PARAMETERS STEPS"""

import sys

import numpy as np
import starling
from output import show

model = {"w": np.zeros(2, "f4"), "kept": np.zeros(1, "i4")}
with starling.session(model, parameters=sys.argv[1]) as mesh:
    for _ in range(int(sys.argv[2])):
        model["w"] += 1
        model["kept"] += 1
        mesh.step()
        if mesh.stopped:
            break
show("ends", model["kept"].tolist())
