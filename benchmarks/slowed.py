"""Run a PyTorch script as on a slower machine: slowed.py FACTOR SCRIPT [ARGUMENT...]"""

from __future__ import annotations

import runpy
import sys
import time
from typing import Any
from unittest.mock import patch

import starling

factor, sys.argv = float(sys.argv[1]), sys.argv[2:]
step, began = starling.Mesh.step, 0.0


def slow_step(mesh: starling.Mesh, loss: Any = None) -> bool:
    """Stretch the time since the last turn, then take the next."""
    global began
    if began:
        time.sleep((factor - 1) * (time.monotonic() - began))
    changed = step(mesh, loss)
    began = time.monotonic()
    return changed


with patch.object(starling.Mesh, "step", slow_step):
    runpy.run_path(sys.argv[0], run_name="__main__")
