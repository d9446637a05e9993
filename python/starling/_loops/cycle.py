"""Reads a loader without end."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import chain, islice
from typing import Any


class Cycle:
    """Consecutive passes over a loader."""

    def __init__(self) -> None:
        self._pass: Iterator[Any] = iter(())
        self._read = 0  # batches of that pass

    def take(self, begin: Callable[[], Iterator[Any]]) -> list[Any]:
        """Return the next batch, from a new pass if necessary, or none if the loader is empty."""
        batch = list(islice(self._pass, 1))
        if not batch:
            self._pass, self._read = chain(begin()), 0  # a loader may reuse its iterator
            batch = list(islice(self._pass, 1))
        self._read += 1
        return batch

    def drop_new_pass(self) -> None:
        """Begin again if the last batch was the first of its pass."""
        if self._read == 1:
            self._pass = iter(())

    def end_after(self, size: int) -> None:
        """Read past the last batch, as a loop does. A sampler may draw numbers there, and workers end."""
        if self._read == size:
            self._pass = chain(list(islice(self._pass, 1)), self._pass)
