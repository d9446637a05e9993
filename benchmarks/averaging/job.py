"""The training script of the benchmark. Its argument is a plan.Job in JSON, and it writes result.json."""

from __future__ import annotations

import itertools
import json
import os
import sys
import time
from pathlib import Path
from typing import Any

import torch

from benchmarks.averaging.plan import SPEEDS, Job, Settings
from benchmarks.averaging.systems import JOIN, meet
from benchmarks.common import finetune

TRAINED_BLOCKS = 3  # of six, with 21 million weights
ROWS, TOKENS = 2, 32  # of a batch, and of a row
HELD_OUT = 200  # rows
WARM_UP = 0.1  # of the schedule


def load(seed: int) -> tuple[Any, Any, Any]:
    """Return the model, its batches in the order of a seed, and the held-out rows."""
    model, tokens = finetune.load()
    model.requires_grad_(False).transformer.h[-TRAINED_BLOCKS:].requires_grad_(True)
    torch.manual_seed(0)
    rows = tokens.unfold(0, TOKENS, TOKENS)[torch.randperm(len(tokens) // TOKENS)]
    torch.manual_seed(seed)
    order = HELD_OUT + torch.randperm(len(rows) - HELD_OUT)
    return model, rows[order].split(ROWS), rows[:HELD_OUT]


def schedule(progress: float) -> float:
    """Return the factor on the learning rate in the middle of a step: a linear rise, and then a linear fall."""
    return max(min(progress / WARM_UP, (1 - progress) / (1 - WARM_UP)), 0)


def main(job: Job) -> None:
    os.nice(10)  # a machine's computation must not delay the agent of another
    model, batches, held_out = load(job.seed)
    own = itertools.cycle(batches[job.machine :: job.settings.machines])
    model(batches[0], labels=batches[0]).loss.backward()  # PyTorch prepares its kernels in the first pass
    model.zero_grad()
    member = JOIN[job.settings.system](model, job)
    meet(job, "ready", member.idle)
    began, losses = time.monotonic(), []
    for progress in member.schedule():
        due, batch = time.monotonic() + job.pace / SPEEDS[job.machine], next(own)
        loss = member.model(batch, labels=batch).loss
        loss.backward()
        time.sleep(max(due - time.monotonic(), 0))
        member.step(job.settings.rate * schedule(progress), loss)
        losses.append(loss.item())
    result = {"began": began, "ended": time.monotonic(), "steps": len(losses)}
    meet(job, "ended")  # or an evaluation would delay the other machines
    with torch.no_grad():
        result["loss"] = float(model(held_out, labels=held_out).loss)
    Path("result.json").write_text(json.dumps(result))


if __name__ == "__main__":
    settings, *others = json.loads(sys.argv[1])
    main(Job(Settings(*settings), *others))
