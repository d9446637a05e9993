"""Reads the micro-batches of a Hugging Face Trainer's steps, in the script's order or in this peer's own."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from itertools import chain, islice
from typing import Any

from ..._summing.feed import Feed
from ..._summing.order import Order
from ...mesh import Mesh
from .. import callbacks


class Epochs:
    """A loader with a length. The numbers of micro-batches are those of one rank."""

    def __init__(self, mesh: Mesh, loader: Any, order: Order, size: int, resumed: int) -> None:
        """A step has size micro-batches. The Trainer itself skips the batches up to the step resumed."""
        self._mesh = mesh
        self._loader = loader
        self._order = order
        self._size = size
        self._per_epoch = math.ceil(len(loader) / size)
        self._key: int | None = order.key  # of the order that it reads; None: this peer's own
        self._resumed = resumed if resumed % self._per_epoch else 0
        self._feed = Feed(order)
        self._pass: Iterator[Any] | None = None  # replaces the Trainer's iterator for the rest of its pass

    @property
    def is_common(self) -> bool:
        """Whether it reads the same batches as the other peers."""
        return self._key is not None

    def begin_pass(self) -> None:
        """Prepare for a new iterator of the Trainer."""
        self._feed.close()
        self._pass = None

    def place_of(self, number: int) -> tuple[int, int]:
        """Return the epoch of a step, and its micro-batches at all ranks."""
        epoch, index = divmod(number, self._per_epoch)
        ranks = self._mesh.ranks
        in_epoch = len(self._loader) * ranks
        shard: Any = getattr(self._loader, "batch_sampler", None)
        if ranks > 1 and getattr(shard, "split_batches", None) is False:  # that of accelerate
            in_epoch = min(in_epoch, len(shard.batch_sampler))  # it repeats some, so that all ranks have as many
        return epoch, min(self._size * ranks, in_epoch - index * self._size * ranks)

    def ends_epoch(self, number: int) -> bool:
        """Report whether a step is the last of its epoch."""
        return (number + 1) % self._per_epoch == 0

    def take_own(self, iterator: Iterator[Any], number: int, wanted: int) -> list[Any]:
        """Return the next micro-batches in this peer's order."""
        self._use_order(None, number)
        return list(islice(self._pass or iterator, wanted))

    def take(self, iterator: Iterator[Any], number: int) -> list[Any] | None:
        """Return the micro-batches of a step in the script's order, or None if the Trainer must begin a new pass."""
        epoch, index = divmod(number, self._per_epoch)
        self._use_order(self._order.key, number)
        if not self._feed.is_open:
            first, self._resumed = self._resumed % self._per_epoch * self._size, 0
            self._feed.open(lambda: self._pass or iterator, epoch, first)
        if epoch > self._feed.epoch:
            return None
        return self._feed.take(index * self._size, min(self._size, len(self._loader) - index * self._size))

    def _use_order(self, key: int | None, number: int) -> None:
        has_left_resumed_epoch = self._resumed and number // self._per_epoch != self._resumed // self._per_epoch
        if key == self._key and not has_left_resumed_epoch:
            return
        self._key = key
        self._feed.close()
        self._resumed = 0
        if coverage := self._mesh.session.coverage:  # the step's batch may have been read to count its tokens
            coverage.abandon()
        if key is None:
            callbacks.separate(self._loader, self._mesh, number)
        self._pass = chain(self._loader)  # begins with its first batch, after take has set the order


class Stream:
    """A loader without a length. A peer reaches a step by reading the batches of all earlier ones."""

    is_common = True

    def __init__(self, mesh: Mesh, loader: Any, order: Order, size: int, first: int) -> None:
        """A step has size micro-batches, and the stream begins at the step first."""
        self._ranks = mesh.ranks
        self._size = size
        self._loader = loader
        self._feed = Feed(order)
        self._passes = 0  # that have begun
        self._next = first  # the step whose batch the stream yields next
        self._last: list[Any] = []  # the batch before that
        self._number: int | None = None  # of the step for which it was read; a peer that skips steps reads fewer
        self._has_begun = False  # the Trainer's current pass has had a batch; an empty one would end its training
        self._has_ended = False  # the last batch belongs to its next pass

    def begin_pass(self) -> None:
        """Prepare for a new iterator of the Trainer."""
        self._has_begun = self._has_ended = False

    def place_of(self, number: int) -> tuple[int, int]:
        """Return 0, and the micro-batches of a full step."""
        return 0, self._size * self._ranks

    def ends_epoch(self, number: int) -> bool:
        """Report whether the last batch was short."""
        return len(self._last) < self._size

    def take_own(self, iterator: Iterator[Any], number: int, wanted: int) -> list[Any]:
        """Return the next micro-batches, which the stream draws with this peer's own random numbers."""
        if number != self._number:
            self._advance(number, lambda: self._feed.take_own(self._size))
        return self._deliver() or []

    def take(self, iterator: Iterator[Any], number: int) -> list[Any] | None:
        """Return the micro-batches of a step, or None if the Trainer must begin a new pass."""
        self.peek(number)
        return self._deliver()

    def peek(self, number: int) -> list[Any]:
        """Return the micro-batches of a step, even if they belong to the next pass."""
        while self._next <= number:
            self._advance(number, lambda: self._feed.take(self._feed.next, self._size))
        return self._last

    def _deliver(self) -> list[Any] | None:
        self._has_begun = True
        return None if self._has_ended else self._last

    def _advance(self, number: int, read: Callable[[], list[Any]]) -> None:
        self._last = read()
        if not self._last:
            self._has_ended = self._has_begun
            self._feed.open(lambda: iter(self._loader), self._passes)
            self._passes += 1
            self._last = read()
        self._next += 1
        self._number = number
