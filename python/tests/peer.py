"""Runs an example as one peer of a test: peer.py GO SLOW EXAMPLE [ARGUMENT...]

Training begins when the file GO is there, and every step takes SLOW times as long as it would.
"""

from __future__ import annotations

import pathlib
import runpy
import sys
import time
from types import MethodType
from typing import Any

import starling

wrap = starling.wrap


def held(optimizer: Any, model: Any, **options: Any) -> Any:
    """Wrap an optimizer, and wait for the others with turns that count no step."""
    optimizer = wrap(optimizer, model, **options)
    while not go.exists():
        time.sleep(0.1 * slow)
        optimizer.mesh.push(steps=0)
        optimizer.mesh.pull()
    step, began = optimizer.step, time.monotonic()

    def slowly(_: Any) -> None:
        nonlocal began
        time.sleep((slow - 1) * (time.monotonic() - began))
        step()
        began = time.monotonic()

    optimizer.step = MethodType(slowly, optimizer)
    return optimizer


go, slow = pathlib.Path(sys.argv[1]), float(sys.argv[2])
starling.wrap = held
sys.argv = sys.argv[3:]
sys.path.insert(0, str(pathlib.Path(sys.argv[0]).parent))
runpy.run_path(sys.argv[0], run_name="__main__")
