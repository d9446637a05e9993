"""Replaces the method step of one optimizer.

PyTorch's step hooks cannot cancel a step, which is necessary once the run is over. They also miss optimizers that wrap
another one without calling Optimizer.__init__, and PyTorch 1.13 has none.
"""

from __future__ import annotations

import functools
from collections.abc import Callable
from types import MethodType
from typing import Any

from .hook import Hook

STEP = Hook("replace optimizer.step", "the script must call optimizer.mesh.step() after each step")


def replace(optimizer: Any, before: Callable[[Any], bool], after: Callable[[Any, Any], None]) -> None:
    """Make step do nothing unless before(optimizer) is true, and call after(optimizer, loss) when it has stepped."""
    with STEP.guard():
        step = optimizer.step

        @functools.wraps(step)  # schedulers leave a mark there, and look for it
        def step_and_mix(self: Any, *args: Any, **options: Any) -> Any:
            if not before(self):
                return None
            result = step(*args, **options)
            # Only with a closure does PyTorch define the result as the loss.
            closure = options.get("closure", args[0] if args else None)
            after(self, result if callable(closure) else None)
            return result

        method = vars(optimizer)["step"] = MethodType(step_and_mix, optimizer)
        if optimizer.step is not method:
            STEP.fail(f"{type(optimizer).__name__} ignores the replacement")
