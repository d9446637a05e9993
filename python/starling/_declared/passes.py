"""The passes of a script over its loaders, and the rows that this peer takes of their batches."""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache
from typing import Any, NamedTuple

import torch

from .._session.generators import global_states, seed_host, set_global_states

MAX_AHEAD = 3  # batches that a wrapper may read before the one that it yields; more are skipped ones
CACHED = 1024  # portions; a pass keeps that of each batch, and may never end


class Start(NamedTuple):
    """The first batch of a pass."""

    loader: Any
    states: list[Any]  # of the global generators, after it was drawn
    size: int
    indexes: list[Any]


class Cut(NamedTuple):
    """Some of the parts of a step, as a rule for a batch of any size. The fields are the arguments of portion_of."""

    parts: range
    of: int
    least: int

    def collate(self, collate: Callable[[Any], Any], samples: list[Any], number: int) -> dict[range, Any]:
        """Collate these rows of a worker's batch.

        collate_fn gets random numbers of its own. The workers of all peers have the same seeds, and must draw the same
        samples whichever rows they collate.
        """
        rows, states = portion_of(len(samples), *self).rows, global_states()
        seed_host(f"{torch.initial_seed()} {number} {rows}")
        try:
            return {rows: collate(samples[rows.start : rows.stop])}
        finally:
            set_global_states(states)


UNCUT = Cut(range(1), 1, 1)


class Portion(NamedTuple):
    """This peer's part of a batch."""

    rows: range
    of: int
    share: float  # of the batch that the rows stand for; less than theirs if some only fill the portion up
    is_common: bool = False  # all peers have all rows
    cut: Cut = UNCUT  # that has led to it

    @property
    def size(self) -> float:
        """The share of the batch's rows."""
        return len(self.rows) / self.of if self.of else 1.0

    @property
    def is_divided(self) -> bool:
        """Whether it lacks rows of its batch."""
        return len(self.rows) < self.of


@lru_cache(CACHED)
def whole(size: int) -> Portion:
    """Return a batch that is not divided."""
    return Portion(range(size), size, 1.0, is_common=True)


@lru_cache(CACHED)
def portion_of(size: int, parts: range, of: int, least: int) -> Portion:
    """Return the rows for some of the parts of a step. The portions of all parts cover the batch.

    A portion that would have fewer than least rows also gets some of its neighbours'.
    """
    start, stop = (part * size // of for part in (parts.start, parts.stop))
    count = min(max(stop - start, least), size)
    first = min(start, size - count)
    return Portion(range(first, first + count), size, (stop - start) / size, cut=Cut(parts, of, least))


class Pass:
    """One iteration over a loader.

    Wrappers such as that of accelerate read ahead, so a backward pass need not belong to the latest batch.
    """

    def __init__(self, loader: Any) -> None:
        self.loader = loader
        self.start: Start | None = None  # only before the script has joined
        self.collate: Callable[[Any], Any] = list  # of its loader
        self.ahead = 0  # the batches that a wrapper reads before the one that it yields, once it trains
        self.portions: list[Portion] = []  # of all its batches so far
        self.thread = 0  # that has asked for its latest batch
        self.has_ended = False
        self.is_left = False  # it can yield no further batch, as after a break
        self.trains = False  # the script has differentiated one of its batches
        self.withheld: list[Any] = []  # functions that return the other peers' samples, until it trains
        self._cursor = -1  # the batch of the last backward pass
        self._asked = 0  # for a batch, at that time

    @property
    def asked(self) -> int:
        """How often the script has asked for a batch."""
        return len(self.portions) + self.has_ended

    @property
    def is_running(self) -> bool:
        """Whether the script is still at its latest batch. A pass for only one batch is left before that is trained."""
        return not self.has_ended and not (self.is_left and self.trains)

    @property
    def replays(self) -> bool:
        """Whether the script trains on batches that it has kept, as itertools.cycle does."""
        return self._cursor >= len(self.portions)

    def take_withheld(self) -> list[Any]:
        """Return the samples that its batches have lacked."""
        withheld, self.withheld = self.withheld, []
        return [sample for read in withheld for sample in read()]

    def differentiate(self, ahead: int | None) -> Portion:
        """Return the portion to which a backward pass belongs. ahead is that of an earlier pass, if there was one."""
        if not self.trains:
            drawn = self.asked - 1
            self.ahead = ahead if ahead is not None else drawn if drawn <= MAX_AHEAD else 0
        if self.asked > self._asked:
            self._cursor = max(self.asked - 1 - self.ahead, 0)
        elif self.has_ended and self._cursor != len(self.portions) - 1:  # the last batch may have several passes
            self._cursor += 1
        self._asked = self.asked
        self.trains = True
        self.withheld = []
        return self.portions[self._cursor % len(self.portions)]
