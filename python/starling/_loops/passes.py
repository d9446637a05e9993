"""The inner loop of starling.epochs."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import closing
from itertools import chain, islice, takewhile
from typing import Any

from .._data.shares import undivided
from ..mesh import Mesh
from .loop import Loop
from .numbers import number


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


class Passes:
    """Cuts consecutive passes over a loader into the epochs of the run."""

    def __init__(self, mesh: Mesh, loader: Any, total: int) -> None:
        self._mesh, self._loader, self._total = mesh, loader, total
        self._cycle = Cycle()
        self._begun = self._over = False  # the current epoch

    def epochs(self) -> Iterator[int]:
        """Yield the number of each epoch in which this peer trains."""
        with undivided(self._mesh):
            self._size = len(self._loader)
        with closing(Loop(self._mesh, self._total * self._size, self._size)) as self._loop:
            previous = self._loop.position // self._size - 1
            while (upcoming := self._loop.upcoming()) is not None:
                self._epoch, self._begun, self._over = upcoming // self._size, False, False
                skipped, previous = self._epoch - previous - 1, self._epoch
                self._loop.schedules.skip_epochs(skipped)
                yield number(self._epoch, skipped)
                if not self._over:  # the script has left its inner loop, or has none
                    if self._begun:
                        self._loop.leave()
                    self._cycle, self._loop.position = Cycle(), (self._epoch + 1) * self._size
        if self._loop.bypassed:
            yield from takewhile(lambda _: not self._mesh.session.stopped, range(previous + 1, self._total))

    def iterate(self, original: Callable[[], Iterator[Any]]) -> Iterator[Any]:
        """Return the batches of the current epoch. An evaluation on the training set gets the whole loader."""
        torch = sys.modules.get("torch")
        if self._over or self._begun or (torch is not None and not torch.is_grad_enabled()):
            return original()
        return self._batches(original)

    def _batches(self, original: Callable[[], Iterator[Any]]) -> Iterator[Any]:
        while (upcoming := self._loop.upcoming()) is not None and upcoming // self._size == self._epoch:
            batch = self._cycle.take(original)
            if not batch:
                return
            epoch, first, self._begun = self._epoch, not self._begun, True
            self._loop.enter(upcoming)
            try:
                yield batch[0]
            except GeneratorExit:
                # next(iter(loader)) only looks at a batch, and the script's inner loop is yet to come.
                if first and epoch == self._epoch and self._mesh.session.loop is self._loop and self._loop.withdraw():
                    self._begun = False
                    self._cycle.drop_new_pass()
                raise
            self._loop.leave()
        self._over = True
        self._cycle.end_after(self._size)
