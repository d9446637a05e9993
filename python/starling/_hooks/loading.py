"""Changes that last only while a script loads the state of another peer."""

from __future__ import annotations

import inspect
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import Any

from .hook import Hook

COPIES = Hook("keep a loader from copying a state", "the device needs room for a second one")
SIGNALS = Hook("defer signals while it loads a state", "a handler may see half of that state")


@contextmanager
def lending(tensors: list[Any]) -> Iterator[None]:
    """Make deepcopy return some tensors themselves."""
    with ExitStack() as undo:
        with COPIES.guard():
            for tensor in tensors:
                tensor.__deepcopy__ = lambda _, tensor=tensor: tensor
                undo.callback(vars(tensor).pop, "__deepcopy__", None)
        yield


@contextmanager
def deferring_signals() -> Iterator[None]:
    """Run the script's handlers afterwards. They may save the model, or raise an error on which Starling does."""
    is_main = threading.current_thread() is threading.main_thread()
    received: list[int] = []
    try:
        with ExitStack() as undo:
            with SIGNALS.guard():
                for number in (n for n in signal.valid_signals() if is_main and callable(signal.getsignal(n))):
                    handler = signal.signal(number, lambda each, _: received.append(each))
                    undo.callback(partial(signal.signal, number, handler))
            yield
    finally:
        for each in received:
            signal.raise_signal(each)


def accepts(function: Callable[..., Any], parameter: str) -> bool:
    """Report whether a function has a parameter."""
    return parameter in inspect.signature(function).parameters
