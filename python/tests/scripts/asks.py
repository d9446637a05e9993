"""Runs a statement before its fourth step, and trains until the run is over: asks.py STATEMENT"""

import getpass  # noqa: F401 (for the statement)
import os
import sys
import time

import numpy as np
import starling
from output import show
from part import Optimizer

model, optimizer = {"w": np.zeros(10, "f4")}, Optimizer(steps=0)
with starling.session(model, parameters="copied") as mesh:
    mesh.state.add(optimizer=optimizer)
    show("starts from", [mesh.steps, int(model["w"][0]), optimizer["steps"]])
    first = mesh.steps
    while not mesh.stopped:
        if mesh.steps == first + 3:
            show("process", os.getpid())
            exec(sys.argv[1])  # noqa: S102
        if mesh.steps == first + 5:
            show("trains", "on")
        model["w"] += 1
        optimizer["steps"] += 1
        mesh.step()
        time.sleep(0.005)
    show("ends at", [optimizer["steps"]] * 3)
