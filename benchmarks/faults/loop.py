"""An endless loop that sleeps in place of computing, with the edits with which each system survives faults.

loop.py SYSTEM FOLDER TIMEOUT

Each process appends a line of JSON to FOLDER/records after each step. TIMEOUT is in seconds, for torchft and torchrun.
"""

from __future__ import annotations

import importlib
import itertools
import json
import os
import re
import sys
import time
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import torch

from benchmarks.faults.plan import MACHINES, MICRO_BATCH_SECONDS, MICRO_BATCHES, Record
from benchmarks.overhead.loop import BATCH, Sleeper

WEIGHTS, TENSORS = 1_000_000, 1  # a small state, so that its transfer does not count


def backward(model: Any) -> None:
    (model(torch.rand(BATCH, 4)).square().mean() / MICRO_BATCHES).backward()


def under_starling(model: Any, optimizer: Any, *_: Any) -> Iterator[int]:
    import starling

    optimizer = starling.wrap(optimizer, model)
    for step in starling.steps(10_000):
        for _index in starling.accumulate(MICRO_BATCHES):
            backward(model)
        optimizer.step()
        optimizer.zero_grad()
        yield (int(step) + 1) * MICRO_BATCHES


def under_torchrun(model: Any, optimizer: Any, folder: Path, timeout: timedelta) -> Iterator[int]:
    """Save a checkpoint after every step, so that a restart repeats at most one."""
    distributed: Any = torch.distributed
    distributed.init_process_group("gloo")
    path, first = folder / "checkpoint", 0
    if path.exists():
        first, weights, moments = torch.load(path)
        model.load_state_dict(weights)
        optimizer.load_state_dict(moments)
    distributed.barrier()  # the short timeout must not apply to the start
    group = distributed.new_group(timeout=timeout)
    wrapped: Any = torch.nn.parallel.DistributedDataParallel(model, process_group=group)
    for step in itertools.count(first):
        with wrapped.no_sync():
            for _ in range(MICRO_BATCHES // distributed.get_world_size() - 1):
                backward(wrapped)
        backward(wrapped)
        optimizer.step()
        optimizer.zero_grad()
        if distributed.get_rank() == 0:
            draft = path.with_suffix(f".{os.getpid()}")
            torch.save((step + 1, model.state_dict(), optimizer.state_dict()), draft)
            draft.replace(path)
        yield (step + 1) * MICRO_BATCHES


def under_torchft(model: Any, optimizer: Any, _: Path, timeout: timedelta) -> Iterator[int]:
    """A step lacks the micro-batches of an absent machine, so more steps make up for them."""
    torchft = importlib.import_module("torchft")

    def load(state: Any) -> None:
        model.load_state_dict(state["model"])
        optimizer.load_state_dict(state["optimizer"])

    def save() -> Any:
        return {"model": model.state_dict(), "optimizer": optimizer.state_dict()}

    manager = torchft.Manager(torchft.ProcessGroupGloo(timeout), load, save, MACHINES - 1, timeout=timeout)
    committing = torchft.Optimizer(manager, optimizer)
    own = MICRO_BATCHES // MACHINES
    while True:
        committing.zero_grad()
        for _index in range(own):
            backward(model)
        # The DistributedDataParallel of torchft 0.2 ends the process if a reduction under gloo fails.
        for reduction in [manager.allreduce(parameter.grad) for parameter in model.parameters()]:
            reduction.wait()
        before = manager.current_step()
        committing.step()
        if manager.current_step() > before:
            yield own * manager.batches_committed()


LOOPS: dict[str, Any] = {"starling": under_starling, "torchrun": under_torchrun, "torchft": under_torchft}


def main(system: str, folder: Path, timeout: timedelta) -> None:
    machine = int(re.findall(r"peer-(\d+)", os.getcwd())[-1])
    torch.manual_seed(1)
    model = Sleeper(WEIGHTS, TENSORS, MICRO_BATCH_SECONDS)
    optimizer = torch.optim.Adam(model.parameters(), 1e-4)
    with (folder / "records").open("a", buffering=1) as records:
        for trained in LOOPS[system](model, optimizer, folder, timeout):
            records.write(json.dumps(Record(time.monotonic(), trained, machine, os.getpid(), os.getppid())) + "\n")


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]), timedelta(seconds=float(sys.argv[3])))
