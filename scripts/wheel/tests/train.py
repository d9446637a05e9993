"""Fits a line, as a user's first script would."""

import time

import numpy as np
import starling

model = {"w": np.zeros(2, np.float32)}
with starling.session(model) as mesh:
    for _ in range(100):
        x = np.random.randn(16, 2).astype(np.float32)
        error = x @ (model["w"] - [2, -3])
        model["w"] -= 0.1 * x.T @ error / len(x)
        mesh.step(float(np.mean(error**2)))
        time.sleep(0.01)
