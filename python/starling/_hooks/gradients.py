"""Calls a function before the script next uses a gradient, whether it unscales, clips, logs or applies that."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from typing import Any

import torch

from .hook import Hook

USE = Hook(
    "notice when the script uses a gradient", "the script stops; use a tested version of PyTorch, or starling.wrap"
)

_patched: list[Any] = []  # the classes that have the property
_unwatched: list[None] = []  # has an item for each context of unwatched


def before_use(parameters: Collection[int], call: Callable[[], None], classes: Collection[type] = ()) -> bool:
    """Make the next access to grad of some parameters, given by their ids, call a function first.

    Parameter and some further classes have a property until then, or until release. Report whether that is possible.
    """
    release()
    with USE.guard():
        stored: Any = vars(torch._C.TensorBase if hasattr(torch._C, "TensorBase") else torch._C._TensorBase)["grad"]

        def complete(parameter: Any) -> None:
            if id(parameter) in parameters and not _unwatched:
                release()
                call()

        def get(parameter: Any) -> Any:
            complete(parameter)
            return stored.__get__(parameter)

        def put(parameter: Any, value: Any = None) -> None:
            complete(parameter)
            stored.__set__(parameter, value)

        _patched.extend(kind for kind in {torch.nn.Parameter, *classes} if "grad" not in vars(kind))
        for kind in _patched:
            kind.grad = property(get, put, put)
        return True
    return False


def can_watch() -> bool:
    """Report whether before_use works with this version of PyTorch."""
    works = before_use((), lambda: None)
    release()
    return works


def release() -> None:
    """Undo before_use."""
    while _patched:
        del _patched.pop().grad


@contextmanager
def unwatched() -> Iterator[None]:
    """Let Starling's own passes use gradients without the effect of before_use."""
    _unwatched.append(None)
    try:
        yield
    finally:
        _unwatched.pop()


def are_unwatched() -> bool:
    """Report whether the caller is inside that context."""
    return bool(_unwatched)
