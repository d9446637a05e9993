"""The inner loop of a script whose outer loop runs over a plain range."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from .._agent import board
from .._calls import guided
from .._clock.units import rows_of
from .._session.stopping import Stopped
from ..mesh import Mesh
from .passes import Passes
from .schedules import Saved
from .whole import Whole


class Unedited(Passes):
    """Such a script cannot skip epochs. While it lags behind the run's epoch, each of its own has one iteration.

    An empty epoch would leave variables such as the loss undefined.
    """

    def __init__(self, mesh: Mesh, loader: Any, total: int) -> None:
        super().__init__(mesh, loader, total, 1, splits=False)
        self._open(skip=None)
        self._own_epoch = -1
        self._epoch = self._loop.position // self._size - 1
        self._over = True
        self._schedules: Saved | None = None  # at the end of an epoch of the script that was not one of the run

    @property
    def is_over(self) -> bool:
        """Whether the script has begun its last epoch."""
        return self._own_epoch + 1 >= self._total

    def next_epoch(self, original: Callable[[], Iterator[Any]]) -> Iterator[Any]:
        """Yield the batches of the script's next epoch."""
        self._end_epoch()
        self._own_epoch += 1
        if self._mesh.session.clock.reading.finished:
            if not self.is_over and self._mesh.ranks == 1 and not board.speaks():
                raise Stopped  # nobody needs its remaining evaluations
            self._loop.position = min(self._loop.position, self._total * self._size - 1)  # its step is cancelled
        upcoming = self._loop.upcoming()
        if upcoming is None:
            if self._mesh.session.stopped or not self._own_epoch:
                raise Stopped
            return
        self._begin_epoch(upcoming // self._size)
        yield from self._batches(original)
        self._schedules = self._loop.schedules.save() if self._epoch > self._own_epoch else None

    def close(self) -> None:
        """End the loop."""
        self._loop.close()

    def _inner_loop(self) -> Any:
        is_plain = self._accumulation == 1 and self._mesh.session.clock.reading.sharing
        if is_plain and guided.is_possible(rows_of(self._loader)):
            return Whole(self._mesh, self._loop, self._loader)
        return super()._inner_loop()

    def _begin_epoch(self, epoch: int) -> None:
        """Step the per-epoch schedulers once for each epoch of the run, however many the script has had."""
        owed = epoch - self._epoch - 1
        if self._schedules is not None:
            self._loop.schedules.load(self._schedules)
            self._schedules = None
            owed += 1
        self._loop.schedules.skip_epochs(owed)
        self._epoch = epoch
        self._begun = self._over = False

    def _upcoming(self) -> int | None:
        return None if self._begun and self._epoch > self._own_epoch else super()._upcoming()
