"""Sends SIGTERM before its fourth step: terminates.py SPREAD script|both|child"""

import os
import signal
import sys
import time

import numpy as np
import starling
from output import show
from part import Optimizer
from starling._hooks import signals


def terminate(whom):
    if whom == "script":
        os.kill(os.getpid(), signal.SIGTERM)
    elif whom == "both":
        for _ in range(2):  # a launcher repeats the signal
            os.kill(os.getpid(), signal.SIGTERM)
            os.kill(os.getppid(), signal.SIGTERM)
            time.sleep(0.2)
    else:
        if not os.fork():
            os.kill(os.getpid(), signal.SIGTERM)
            os._exit(0)
        show("child", os.wait()[1])
        os.kill(os.getppid(), signal.SIGTERM)


signals.SPREAD = float(sys.argv[1])
model, optimizer = {"w": np.zeros(10, "f4")}, Optimizer(steps=0)
mesh = starling.session(model, parameters="copied")
mesh.state.add(optimizer=optimizer)
show("starts from", [mesh.steps, int(model["w"][0]), optimizer["steps"]])
if mesh.steps:
    sys.exit()
while not mesh.stopped:
    if optimizer["steps"] == 3:
        terminate(sys.argv[2])
    model["w"] += 1
    optimizer["steps"] += 1
    mesh.step()
show("ends at", [optimizer["steps"]] * 3)
