"""Pulls a vector to 1, until the run is over."""

import sys
import time

import numpy as np
import starling

model = {"weight": np.zeros((2, 2), "f4"), "bias": np.zeros(2, "f4")}
with starling.session(model) as mesh:
    print("the session is open", file=sys.stderr)
    while not mesh.stopped:
        model["bias"] += (1 - model["bias"]) / 10
        mesh.step()
        time.sleep(0.02)
