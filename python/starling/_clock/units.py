"""Counts the steps of a peer with a smaller batch by their samples.

The run's clock counts the iterations of the peer with the largest batch. A peer with half that batch reports every
second step, and takes each with half the rate, as if it accumulated their gradients.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from typing import Any, NamedTuple

from .._agent import board

log = logging.getLogger("starling")

TOLERANCE = 0.2  # by which the samples of two loops may differ, through the short last batches of their epochs
LIMIT = 1 << 31  # on each number of a Shape


class Shape(NamedTuple):
    """The size of one peer's loop."""

    length: int  # iterations
    rows: int  # in an iteration
    stride: int  # iterations in an optimizer step


class Unit:
    """Relates one loop to that of the peer with the largest batch."""

    def __init__(self, key: str = "", founds: bool = False) -> None:
        """founds says that the loop begins at step 0. A later peer must not change the unit of a running clock."""
        self.run: Shape | None = None  # None: the clock counts this loop's own iterations
        self.scale = 1.0  # the clock's iterations in one of this loop
        self.share = 1.0  # the run's optimizer steps in one of this loop
        self.unreported = 0.0  # of those; less than 1
        self._key = key
        self._founds = founds
        self._own: Shape | None = None
        self._steps = 0
        self._next_read = 0

    def compare(self, own: Shape) -> None:
        """Call this in each step. It reads the other peers' note less and less often."""
        if self._own is None:
            self._own = own
            board.post(self._key, own, version=(self._founds * LIMIT + own.rows * own.stride) * LIMIT + own.rows)
        self._steps += 1
        if self._steps > self._next_read:
            self._next_read = self._steps + self._steps // 16
            self._adopt(self._own, board.read(self._key))

    def _adopt(self, own: Shape, note: Any) -> None:
        if (
            not isinstance(note, list)
            or len(note) != len(own)
            or not all(type(n) is int and 0 < n < LIMIT for n in note)
        ):
            return
        run = Shape(*note)
        same_samples = abs(own.length * own.rows / (run.length * run.rows) - 1) < TOLERANCE
        is_smaller = own.rows != run.rows and own.rows * own.stride <= run.rows * run.stride
        if run == self.run or run.length == own.length or not same_samples or not is_smaller:
            return
        self.run = run
        self.scale = run.length / own.length
        self.share = min(self.scale * own.stride / run.stride, 1)
        log.warning(
            "this peer's batch has %d rows and the largest has %d, so its steps count by their samples and the peers "
            "cannot share batches; if the hosts have unequal numbers of GPUs, add --peers gpus",
            own.rows,
            run.rows,
        )

    def export(self) -> list[Any]:
        """Return what the other ranks of a process group must know."""
        return [list(self.run or ()), self.scale, self.share, self.unreported]

    def follow(self, exported: list[Any]) -> None:
        """Take the result of export at rank 0."""
        run, self.scale, self.share, self.unreported = exported
        self.run = Shape(*run) if run else None

    def count(self, steps: int) -> int:
        """Return how many of the run's steps some steps of this loop complete."""
        whole, rest = divmod(self.unreported + steps * self.share + 1e-9, 1)
        self.unreported = rest - 1e-9
        return int(whole)


def rows_of(loader: Any, batch: Any = None) -> int:
    """Return the batch size of a loader, or else the rows of one of its batches, or 0."""
    owner = loader
    while owner is not None:
        if isinstance(size := getattr(owner, "batch_size", None), int):
            return size
        batches = getattr(owner, "batch_sampler", None)  # samplers.chain would import PyTorch
        owner = getattr(owner, "sampler", None) if batches is None else batches
    while isinstance(batch, (Mapping, list, tuple)):
        batch = next(iter(batch.values() if isinstance(batch, Mapping) else batch), None)
    has_own_sampler = hasattr(loader, "batch_sampler")  # whose batches may differ in size
    return 0 if has_own_sampler else int(next(iter(getattr(batch, "shape", ())), 0))
