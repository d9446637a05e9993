"""Run a PyTorch script as on a slower machine, with repeatable batches.

python3 -m benchmarks.distilgpt2.slowed FACTOR SEED SCRIPT [ARGUMENT...]
"""

from __future__ import annotations

import itertools
import os
import runpy
import sys
from typing import Any
from unittest.mock import patch

import starling
import torch

os.environ["STARLING_SLOWDOWN"], seed, sys.argv = sys.argv[1], int(sys.argv[2]), sys.argv[3:]
wrap, step = starling.wrap, starling.Mesh.step
seeds = itertools.count(seed * 1_000_000)  # one for each step


def seeded_wrap(*arguments: Any, **options: Any) -> Any:
    """Seed the first step."""
    optimizer = wrap(*arguments, **options)
    torch.manual_seed(next(seeds))
    return optimizer


def seeded_step(mesh: starling.Mesh, loss: Any = None) -> bool:
    """Take a turn, and replace the seed that it derives from the peer's key."""
    changed = step(mesh, loss)
    torch.manual_seed(next(seeds))
    return changed


with patch.object(starling.Mesh, "step", seeded_step), patch.object(starling, "wrap", seeded_wrap):
    runpy.run_path(sys.argv[0], run_name="__main__")
