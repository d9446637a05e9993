"""Makes starling.wrap work before or after Accelerator.prepare.

prepare returns a wrapper that calls the real optimizer only for steps that it applies. Binding the real optimizer
therefore counts neither gradient accumulation nor steps that a gradient scaler skips.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import torch

from .hook import Hook

ATTRIBUTE = Hook("add the attribute mesh to optimizers that wrap another one", "use starling.Mesh.current instead")
UNWRAP = Hook(
    "reach the optimizer inside accelerate's wrapper",
    "steps may be counted wrongly, so call starling.wrap before Accelerator.prepare",
)


class _InnerMesh:
    """The attribute mesh of an optimizer that wraps another one."""

    def __get__(self, wrapper: Any, owner: Any = None) -> Any:
        inner = getattr(wrapper, "optimizer", None)
        if inner is None:
            raise AttributeError("this optimizer has no mesh: pass it to starling.wrap")
        return inner.mesh


@contextmanager
def unwrapped(optimizer: Any) -> Iterator[Any]:
    """Yield the optimizer whose step is to be replaced, and expose its mesh on present and future wrappers."""
    with ATTRIBUTE.guard():
        base: Any = torch.optim.Optimizer  # accelerate itself may not be imported yet
        base.mesh = _InnerMesh()
    inner = _inside(optimizer)
    if inner is None:
        yield optimizer
        return
    with unwrapped(inner) as innermost:
        yield innermost
    with UNWRAP.guard():
        optimizer.__setstate__({})  # with a gradient scaler, the wrapper caches the step method


def _inside(optimizer: Any) -> Any:
    """Return the optimizer that accelerate has wrapped, or None."""
    with UNWRAP.guard():
        module = sys.modules.get("accelerate.optimizer")
        if module is not None and isinstance(optimizer, module.AcceleratedOptimizer):
            return optimizer.optimizer
    return None
