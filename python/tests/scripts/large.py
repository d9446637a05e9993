"""Adds 3 to a large model and its optimizer: large.py PARAMETERS SUPPORTS_SPANS"""

import sys

import numpy as np
import starling
from part import Optimizer

ramp = np.resize(np.arange(251, dtype="f4"), 5_000_000)
model, optimizer = {"count": np.zeros(3, "i1"), "w": ramp.copy()}, Optimizer(moment=ramp.copy())
starling.Arrays.supports_spans = sys.argv[2] == "True"
with starling.session(model, parameters=sys.argv[1]) as mesh:
    mesh.state.add(optimizer=optimizer)
    for _ in range(3):
        for array in (*model.values(), optimizer["moment"]):
            array += 1
        mesh.step()
moved = model["count"], model["w"] - ramp, optimizer["moment"] - ramp
print(f"moved {[(int(x.min()), int(x.max())) for x in moved]}\n", end="", flush=True)
