"""Takes five steps, and then acts: edits_at_the_end.py PARAMETERS [close] [best|nan|fail]"""

import sys

import numpy as np
import starling
from output import show

parameters, *actions = sys.argv[1:]
model = {"w": np.zeros(2, "f4"), "count": np.zeros(1, "i4")}
mesh = starling.session(model, parameters=parameters)
show("begins", model["w"].tolist())
for _ in range(5):
    model["w"] += 1
    mesh.step()
    if mesh.stopped:
        break
if "close" in actions:
    mesh.close()
if "best" in actions:
    model["w"][:] = 0.1, 2
    model["count"] += 7
if "nan" in actions:
    model["w"][0] = np.nan
if "fail" in actions:
    model["w"][0] = 9
    sys.exit(1)
