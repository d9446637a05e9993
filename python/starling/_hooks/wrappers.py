"""Makes starling.wrap work before or after Accelerator.prepare. Scripts need not import this module.

prepare returns a wrapper that calls the real optimizer only for steps that it applies. Binding the real optimizer
therefore counts neither gradient accumulation nor steps that a gradient scaler skips.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import torch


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
    base: Any = torch.optim.Optimizer  # accelerate itself may not be imported yet
    base.mesh = _InnerMesh()
    module = sys.modules.get("accelerate.optimizer")
    if module is None or not isinstance(optimizer, module.AcceleratedOptimizer):
        yield optimizer
        return
    with unwrapped(optimizer.optimizer) as inner:
        yield inner
    optimizer.__setstate__({})  # with a gradient scaler, the wrapper caches the step method
