"""A loop with Adam that sleeps in place of computing. The script of peer-2 kills itself once.

loop.py FOLDER WEIGHTS SECONDS STEPS KILLED_AFTER

Each process appends a line of JSON for each step to FOLDER/PEER.PID, after one with its agent's ID.
"""

from __future__ import annotations

import json
import os
import re
import signal
import sys
import time
from pathlib import Path
from typing import Any

import starling
import torch

from benchmarks.overhead.loop import BATCH, Sleeper

MICRO_BATCHES = 4
TENSORS = 100


def main() -> None:
    folder, peer = Path(sys.argv[1]), re.findall(r"peer-\d+", os.getcwd())[-1]
    weights, seconds, steps, killed_after = map(int, sys.argv[2:])
    dies = peer == "peer-2" and not any(folder.glob(f"{peer}.*"))
    torch.manual_seed(1)
    model = Sleeper(weights, TENSORS, seconds / MICRO_BATCHES)
    adam: Any = torch.optim.Adam  # the stubs of PyTorch 1.13 lack an option
    optimizer = starling.wrap(adam(model.parameters(), lr=1e-4, fused=True), model)
    with (folder / f"{peer}.{os.getpid()}").open("w", buffering=1) as record:
        print(json.dumps({"agent": os.getppid()}), file=record)
        for step in starling.steps(steps):
            began, passes = time.time(), []
            for _ in starling.accumulate(MICRO_BATCHES):
                passes.append(time.time())
                (model(torch.rand(BATCH, 4)).square().mean() / MICRO_BATCHES).backward()
            optimizer.step()
            optimizer.zero_grad()
            print(json.dumps({"number": int(step), "began": began, "passes": passes}), file=record)
            if dies and step >= killed_after:
                os.kill(os.getpid(), signal.SIGKILL)


if __name__ == "__main__":
    main()
