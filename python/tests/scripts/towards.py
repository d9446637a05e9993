"""Trains towards a value until a file exists: towards.py VALUE FILE"""

import os
import sys
import time

import numpy as np
import starling
from output import show

model = {"w": np.ones(2, "f4")}
with starling.session(model) as mesh:
    while not os.path.exists(sys.argv[2]):
        model["w"] += 0.1 * (int(sys.argv[1]) - model["w"])
        mesh.step()
        time.sleep(0.005)
show("ends", model["w"].tolist())
