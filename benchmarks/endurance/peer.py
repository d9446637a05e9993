"""The training loop of the benchmark: python3 -m benchmarks.endurance.peer MODEL STEPS PACE LR PEER

At the start, after each sixth of the schedule and at the end, it appends a line to the file "points".
"""

from __future__ import annotations

import json
import math
import os
import sys
import time

import starling

from benchmarks.common.agents import memory
from benchmarks.common.finetune import Task, resident
from benchmarks.speedup.loops import Pacer, fingerprint

PARTS, WARM_UP = 6, 0.05


def main(model: str, steps: int, pace: float, lr: float, peer: int) -> None:
    task = Task("full", 1, model)
    optimizer = task.optimizer()
    pacer = Pacer(optimizer)

    def record(taken: int, seconds: float) -> None:
        point = {"seconds": seconds, "steps": taken, "late": pacer.late, "script": resident()}
        point.update(agent=memory(f"{os.getppid()}/status", "RssAnon"), parameters=sum(p.numel() for p in task.trained))
        with open("points", "a") as file:
            loss = task.held_out_loss() if peer == 0 else math.nan
            print(json.dumps({**point, "loss": loss, "model": fingerprint(task.model)}), file=file)

    starling.wrap(optimizer, task.model)
    record(0, 0)
    began, part, taken = math.inf, 1, 0
    for taken, step in enumerate(starling.steps(steps)):
        began = min(began, time.monotonic())
        if part < PARTS and step >= part * steps / PARTS:
            record(taken, time.monotonic() - began)
            part += 1
        pacer.deadline, done = time.monotonic() + pace, (step + 1) / steps
        task.step(optimizer, lr * min(done / WARM_UP, (1 - done) / (1 - WARM_UP)), taken, [peer])
    record(taken + 1, time.monotonic() - began)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), float(sys.argv[3]), float(sys.argv[4]), int(sys.argv[5]))
