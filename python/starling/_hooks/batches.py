"""Replaces __iter__ of a loader's class while starling.epochs runs, so that the script's inner loop can end early."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator
from typing import Any

from .hook import Hook

ITER = Hook(
    "end the loop over this loader at the end of the run's epoch",
    "the loop does not finish sooner, so pass a DataLoader, or use starling.steps",
)


def intercept(
    loader: Any, iterate: Callable[[Callable[[], Iterator[Any]]], Iterator[Any]]
) -> Callable[[], None] | None:
    """Make iter(loader) return iterate(original). Return a function that undoes this, or None on failure."""
    with ITER.guard():
        cls = type(loader)
        original, own = cls.__iter__, "__iter__" in vars(cls)

        def replacement(self: Any) -> Any:
            return iterate(functools.partial(original, self)) if self is loader else original(self)

        def undo() -> None:
            if vars(cls).get("__iter__") is not replacement:
                return
            if own:
                cls.__iter__ = original
            else:
                del cls.__iter__

        cls.__iter__ = replacement
        return undo
    return None
