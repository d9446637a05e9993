"""Run a PyTorch script as on a slower machine, with repeatable batches: slowed.py FACTOR SEED SCRIPT [ARGUMENT...]"""

from __future__ import annotations

import itertools
import runpy
import sys
import time
from typing import Any
from unittest.mock import patch

import starling
import torch

factor, seed, sys.argv = float(sys.argv[1]), int(sys.argv[2]), sys.argv[3:]
wrap, step, began = starling.wrap, starling.Mesh.step, 0.0
seeds = itertools.count(seed * 1_000_000)  # one for each step


def seeded_wrap(*arguments: Any, **options: Any) -> Any:
    """Seed the first step."""
    optimizer = wrap(*arguments, **options)
    torch.manual_seed(next(seeds))
    return optimizer


def slow_step(mesh: starling.Mesh, loss: Any = None) -> bool:
    """Stretch the time since the last turn, take the next, and replace the seed that it derives from the peer's key."""
    global began
    if began:
        time.sleep((factor - 1) * (time.monotonic() - began))
    changed = step(mesh, loss)
    torch.manual_seed(next(seeds))
    began = time.monotonic()
    return changed


with patch.object(starling.Mesh, "step", slow_step), patch.object(starling, "wrap", seeded_wrap):
    runpy.run_path(sys.argv[0], run_name="__main__")
