"""Fits a linear model. After its first steps the run is slow until the file in GATE exists."""

import os
import time

import numpy as np
import starling

model = {"w": np.zeros(8, np.float32)}
random = np.random.default_rng()
with starling.session(model) as mesh:
    for step in starling.steps(1200):
        x = random.normal(size=(8, 8))
        error = x @ (model["w"] - np.arange(8))
        model["w"] -= 0.008 * (x.T @ error / 8).astype(np.float32)
        mesh.step(float(error @ error / 8))
        if step >= 100 and not os.path.exists(os.environ["GATE"]):
            print("held at step", step)
            time.sleep(0.3)
