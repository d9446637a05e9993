"""Reads a loader's micro-batches in the order that all peers have. Each kind of loop says which ones it wants."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from itertools import islice
from typing import Any

from . import deferred
from .order import Numbers, Order


class Feed:
    """A position in one pass. It goes forward by reading, and to any other place by beginning the pass anew."""

    def __init__(self, order: Order) -> None:
        self.follows_script = False  # a pass draws from the script's own random numbers, exactly as on one machine
        self.epoch = 0
        self.next = 0  # the index of the micro-batch that the pass yields next
        self._order = order
        self._key: int | None = None  # of the order of the pass; None if there is none
        self._batches: Iterator[Any] = iter(())
        self._numbers: Numbers | None = None  # None if it follows the script

    @property
    def is_open(self) -> bool:
        """Whether it is in a pass of the current order."""
        return self._key == self._order.key

    def reaches(self, epoch: int, index: int) -> bool:
        """Report whether the current pass has yet to yield a micro-batch."""
        return self.is_open and epoch == self.epoch and index >= self.next

    def open(self, begin: Callable[[], Iterator[Any]], epoch: int, first: int = 0) -> None:
        """Begin an epoch. begin starts a pass over the loader, at the index first."""
        if self.follows_script:
            self._order.adopt(epoch)
            self._batches, self._numbers = begin(), None
        else:
            self._batches, self._numbers = self._order.read(begin, epoch)
        self._key = self._order.key
        self.epoch = epoch
        self.next = first

    def close(self) -> None:
        """Leave the pass."""
        self._key = None
        self._batches = iter(())

    def take(self, index: int, count: int, lazily: bool = False) -> list[Any]:
        """Return micro-batches from an index on, as far as the pass has them. With lazily, they may be Deferred."""
        skipped = max(index - self.next, 0)
        self.next = index + count
        batches = self._batches if lazily else map(deferred.resolve, self._batches)
        with ExitStack() as stack:  # swapping the random numbers is slow, so it reads all at once
            if self._numbers is not None:
                stack.enter_context(self._order.generators.lending())
                stack.enter_context(self._numbers.drawing())
            taken = list(islice(batches, skipped, skipped + count))
        return taken

    def take_own(self, count: int) -> list[Any]:
        """Return the next micro-batches, with the random numbers of this peer."""
        self.next += count
        return list(islice(map(deferred.resolve, self._batches), count))
