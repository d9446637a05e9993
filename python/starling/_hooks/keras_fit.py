"""Finds the call of Keras's fit on the stack, and changes its data, its epochs and its learning rate.

A callback receives neither the data nor the first epoch, cannot end an epoch, and cannot change a schedule's rate.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

from .hook import Hook

STACK = Hook(
    "find the data of Keras's fit",
    "peers may draw equal batches, and fit takes all its steps, so shuffle the data yourself",
)
CLOCK = Hook("move the epochs and the learning rate of Keras's fit", "it takes all its steps")


class Fit(NamedTuple):
    """The variables of one call of fit."""

    iterator: Any  # yields the batches of an epoch
    adapter: Any  # of the data
    first_epoch: int


def find(model: Any) -> Fit | None:
    """Return the running fit of a model."""
    with STACK.guard():
        frame = inspect.currentframe()
        while frame is not None:
            scope = frame.f_locals if frame.f_code.co_name == "fit" else {}
            if scope.get("self") is model and "epoch_iterator" in scope:
                return Fit(scope["epoch_iterator"], scope["epoch_iterator"].data_adapter, scope["initial_epoch"])
            frame = frame.f_back
        STACK.fail("it is not on the stack")
    return None


def loader_of(fit: Fit) -> Any:
    """Return the PyTorch DataLoader that fit reads, or None."""
    return getattr(fit.adapter, "_dataloader", None)


def reshuffle(fit: Fit, seed: int) -> None:
    """Give arrays and a PyDataset another order. Keras seeds it by a count of epochs, or in old versions globally."""
    if hasattr(fit.adapter, "_epoch") and loader_of(fit) is None:
        fit.adapter._epoch = seed


def can_move(fit: Fit, model: Any, optimizer: Any) -> bool:
    """Report whether the functions below will work."""
    with CLOCK.guard():
        _ = fit.iterator._enumerate_iterator, model._initial_epoch, optimizer._learning_rate, optimizer._variables
        _ = vars(model)["train_function"]
        return True
    return False


def begin_at(model: Any, epoch: int | None) -> None:
    """Set the first epoch while fit calls on_train_begin. None gives the next fit its own again."""
    if hasattr(model, "_initial_epoch"):
        model._initial_epoch = epoch


def limit_epochs(fit: Fit, batches: int, is_over: Callable[[], bool]) -> None:
    """End an epoch early when is_over says so. The next one continues with the batches that were not read."""
    whole_pass, size = fit.iterator._enumerate_iterator, fit.iterator.steps_per_execution
    unread: Iterator[Any] = iter(())

    def epoch() -> Iterator[tuple[int, int, Any]]:
        nonlocal unread
        rest, unread = unread, iter(())  # Keras abandons this generator, and the pass, if the data run out
        for first in range(0, batches, size):
            if first and is_over():
                break
            item = next(rest, None) or next(rest := whole_pass(), None)
            if item is None:
                return
            yield first, first + size - 1, item[-1]
        if item is not None and item[1] + 1 >= batches:
            next(rest, None)  # ends the pass, and calls on_epoch_end of the data
        unread = rest

    fit.iterator._enumerate_iterator = epoch


def rate_of(optimizer: Any) -> Any:
    """Return the variable, schedule or function that gives an optimizer its learning rate."""
    return optimizer._learning_rate


def around_next_step(model: Any, step: Callable[..., Any]) -> None:
    """Make fit call step once instead of the model's train_function, with that function as the first argument."""
    function = vars(model)["train_function"]

    def once(*args: Any) -> Any:
        vars(model)["train_function"] = function
        return step(function, *args)

    vars(model)["train_function"] = once


@contextmanager
def replaced_rate(optimizer: Any, variable: Any) -> Iterator[None]:
    """Make an optimizer read its learning rate from a variable, which comes last among its variables."""
    own = optimizer._learning_rate
    vars(optimizer)["_learning_rate"] = variable
    optimizer._variables.append(variable)
    try:
        yield
    finally:
        optimizer._variables.pop()
        vars(optimizer)["_learning_rate"] = own
