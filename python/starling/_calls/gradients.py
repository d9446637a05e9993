"""Keeps apart the gradients of a step, which must each count once in the peers' sum."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any


def take(parameters: list[Any]) -> list[Any]:
    """Return the gradients of some parameters, and leave those without any."""
    return swap(parameters, [None] * len(parameters))


def swap(parameters: list[Any], gradients: list[Any]) -> list[Any]:
    """Give some parameters other gradients, and return theirs."""
    earlier = [p.grad for p in parameters]
    for p, before, gradient in zip(parameters, earlier, gradients):
        if before is not gradient:
            p.grad = gradient
    return earlier


def add(parameters: list[Any], gradients: list[Any], factor: float | None = None) -> None:
    """Add to the gradients of some parameters. Without a factor, that uses up the given tensors."""
    for p, gradient in zip(parameters, gradients):
        if gradient is not None:
            term = gradient if factor is None else gradient * factor
            p.grad = term if p.grad is None else term + p.grad if term.is_sparse else term.add_(p.grad)


class Gradients:
    """While the script's backward pass runs, its parameters collect only what every peer computes in full."""

    def __init__(self, parameters: list[Any]) -> None:
        self._parameters = parameters
        self._earlier = take(parameters)  # the script has not cleared them
        self._own: list[Any] = [None] * len(parameters)  # from this peer's rows of divided calls
        self._whole: list[Any] | None = None  # once the backward passes are over

    @contextmanager
    def of_rows(self) -> Iterator[None]:
        """Collect the gradients of this peer's rows."""
        whole = swap(self._parameters, self._own)
        try:
            yield
        finally:
            self._own = swap(self._parameters, whole)

    def end(self) -> None:
        """Give the parameters the gradients of this peer's rows."""
        self._whole = swap(self._parameters, self._own)
        self._own = []

    def add_whole(self, share: float) -> None:
        """Add a task's share of what every peer has computed."""
        add(self._parameters, self._whole or [], share)

    def add_earlier(self) -> None:
        """Add what the parameters had before the step."""
        add(self._parameters, self._earlier)
