"""Takes three steps and ends in some way: ends.py PARAMETERS ENDING. It also runs with the released package."""

import os
import sys

import numpy as np
import starling
from output import show
from part import Optimizer

assert starling.__file__.startswith(os.environ["PYTHONPATH"])

parameters, ending = sys.argv[1:]
model = {"w": np.zeros(3000, "f4"), "kept": np.zeros(1, "i4")}
optimizer = Optimizer(moment=np.zeros(300_000, "f4"))
mesh = starling.session(model, parameters=parameters)
mesh.state.add(optimizer=optimizer)
arrays = *model.values(), optimizer["moment"]
show("starts from", [mesh.steps, *(int(x.min()) for x in arrays)])
for _ in range(3):
    for array in arrays:
        array += 1
    mesh.step()

if ending == "closes":
    mesh.close()
elif ending == "raises":
    raise MemoryError
elif ending == "joins-again":
    starling.session(model)
elif ending == "vanishes":
    os._exit(0)
elif ending == "diverges":
    model["w"][0] = np.nan
elif ending == "returns-once-read":  # the agent does not read copied parameters after every step
    while np.frombuffer(mesh._memory, "f4")[0] < 3:
        mesh.step()
else:
    assert ending == "returns"
