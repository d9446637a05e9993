"""Logs two figures and a loss, until the run is over."""

import time

import numpy as np
import starling

with starling.session({"w": np.zeros(4, "float32")}) as mesh:
    while not mesh.stopped:
        time.sleep(0.01)
        mesh.log(lr=0.25, **{"eval/score": 0.75})
        mesh.step(loss=0.5)
