"""Replaces __iter__ of PyTorch's loaders and samplers.

A loader draws the order of a whole epoch, and the seeds of its workers, before the first step. PyTorch has no hook for
that.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator
from typing import Any, Optional

import torch.utils.data

from .hook import Hook

ITER = Hook(
    "give this peer its own order of batches",
    "peers with equal seeds may draw equal batches, so use starling.shard, or seed the loader with mesh.peer",
)

Change = Optional[Callable[[Iterator[Any]], Iterator[Any]]]  # of an iterator; None leaves it as it is


def intercept(name: str, prepare: Callable[[Any], Change]) -> None:
    """Call prepare before each iteration over an instance of a class of torch.utils.data, and apply its result."""
    with ITER.guard():
        cls = getattr(torch.utils.data, name)
        original = cls.__iter__

        @functools.wraps(original)
        def iterate(self: Any) -> Any:
            change = None
            with ITER.guard():
                change = prepare(self)
            return change(original(self)) if change else original(self)

        cls.__iter__ = iterate
