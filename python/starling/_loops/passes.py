"""The inner loop of starling.epochs."""

from __future__ import annotations

import math
import sys
from collections.abc import Callable, Iterator
from contextlib import closing
from itertools import chain, islice, takewhile
from typing import Any

from .._clock.limits import whole_passes
from .._clock.units import rows_of
from .._data.shares import undivided
from .._hooks import accelerator
from ..mesh import Mesh
from .cycle import Cycle
from .loop import Loop
from .numbers import Numbering, number


class Passes:
    """Cuts consecutive passes over a loader into the epochs of the run."""

    def __init__(self, mesh: Mesh, loader: Any, total: int, accumulation: int, splits: bool) -> None:
        """An iteration of the run's loop has accumulation batches, or as many as accelerate accumulates."""
        self._mesh, self._loader, self._total = mesh, loader, total
        self._cycle = Cycle()
        self._counter = accelerator.counter_of(loader) if mesh.session.clock.reading.sharing else None
        self._accumulation = self._counter.size if self._counter else accumulation
        self._splits = splits and mesh.session.clock.reading.sharing
        self._flat: Any = None
        self._begun = self._over = False  # the current epoch
        self._numbering = Numbering()
        self._number: int | None = None  # of a new batch in its epoch
        self._enumerated = False  # the script reads those numbers

    def epochs(self, skip: bool | None) -> Iterator[int]:
        """Yield the number of each epoch in which this peer trains."""
        self._open(skip)
        with closing(self._loop):
            previous = self._loop.position // self._size - 1
            while (upcoming := self._loop.upcoming()) is not None:
                self._epoch, self._begun, self._over = upcoming // self._size, False, False
                skipped, previous = self._epoch - previous - 1, self._epoch
                self._loop.schedules.skip_epochs(skipped)
                yield number(self._epoch, skipped)
                self._end_epoch()
        if self._loop.bypassed:
            yield from takewhile(lambda _: not self._mesh.session.stopped, range(previous + 1, self._total))

    def _open(self, skip: bool | None) -> None:
        with undivided(self._mesh):
            self._length = len(self._loader)
        self._size = math.ceil(self._length / self._accumulation)
        self._loop = Loop(self._mesh, self._total * self._size, self._size, skip)
        self._loop.passes = self
        if not _is_divisible(self._loader):
            self._loop.limit = whole_passes(self._total)
        self._flat = self._loop.flat = self._inner_loop()

    def _inner_loop(self) -> Any:
        """Return what divides the steps, or None."""
        if self._accumulation == 1 and not self._splits:
            return None
        from .accumulation import Flat  # imports PyTorch

        flat = Flat(self._mesh, self._loop, self._loader, self._accumulation, self._counter)
        flat.splits = self._splits
        return flat

    def _end_epoch(self) -> None:
        if not self._over:  # the script has left its inner loop, or has none
            if self._begun:
                self._loop.leave()
            self._cycle, self._loop.position = Cycle(), (self._epoch + 1) * self._size

    def iterate(self, original: Callable[[], Iterator[Any]]) -> Iterator[Any]:
        """Return the batches of the current epoch. An evaluation on the training set gets the whole loader."""
        torch = sys.modules.get("torch")
        if self._over or self._begun or (torch is not None and not torch.is_grad_enabled()):
            return original()
        return self._batches(original)

    def take_number(self, default: int) -> int:
        """Return the number of the batch that the inner loop has just yielded, or the default for any other item."""
        if self._accumulation > 1:
            return int(self._flat.take_number(default))
        taken, self._number = self._number, None
        self._enumerated |= taken is not None
        return default if taken is None else taken

    def _upcoming(self) -> int | None:
        """Return the loop's next number. A script that reads the numbers gets the last one of each epoch."""
        upcoming = self._loop.upcoming()
        last = (self._epoch + 1) * self._size - 1
        if upcoming is not None and self._enumerated and self._loop.position <= last:
            return min(upcoming, max(last + 1 - (self._loop.stride or 1), self._loop.position))
        return upcoming

    def _batches(self, original: Callable[[], Iterator[Any]]) -> Iterator[Any]:
        while (upcoming := self._upcoming()) is not None and upcoming // self._size == self._epoch:
            batches = self._iteration(original, upcoming)
            batch = list(islice(batches, 1))
            if not batch:
                return
            clock = self._mesh.session.clock
            if not clock.rows:
                clock.learn_rows(rows_of(self._loader, batch[0]) * self._accumulation * self._mesh.ranks)
            epoch, first, self._begun = self._epoch, not self._begun, True
            index = upcoming % self._size
            skipped = min(self._loop.enter(upcoming), index)
            self._number = self._numbering.next(
                index, skipped, last=index == self._size - 1, stride=self._loop.stride or 1
            )
            try:
                yield from chain(batch, batches)
            except GeneratorExit:
                # next(iter(loader)) only looks at a batch, and the script's inner loop is yet to come.
                if first and epoch == self._epoch and self._mesh.session.loop is self._loop and self._loop.withdraw():
                    self._begun = False
                    self._cycle.drop_new_pass()
                raise
            self._loop.leave()
        self._over = True
        self._cycle.end_after(self._size)

    def _iteration(self, original: Callable[[], Iterator[Any]], number: int) -> Iterator[Any]:
        if self._flat is None:
            return iter(self._cycle.take(original))
        return iter(self._flat.step(original, *divmod(number, self._size), self._length))


def _is_divisible(loader: Any) -> bool:
    """Report whether starling.shard or the module coverage sees to the samples of a loader."""
    sharding = sys.modules.get("starling._data.sharding")  # importing it would import PyTorch
    if sharding and any(True for _ in sharding.views_of(loader)):
        return True
    batches = getattr(loader, "batch_sampler", None)
    has_indexes = hasattr(getattr(batches, "sampler", None), "__len__")
    return has_indexes and type(batches).__name__ == "BatchSampler" or hasattr(batches, "batch_sampler")
