"""The micro-batches of a plain loop whose iterations are optimizer steps. It imports PyTorch."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from operator import length_hint
from typing import Any

from .._clock.portions import Batch
from .._hooks.accelerator import Counter
from ..mesh import Mesh
from . import sharing
from .loop import Loop


class Accumulation:
    """Divides the steps of one loop over one loader, which may be None."""

    def __init__(self, mesh: Mesh, loop: Loop, loader: Any) -> None:
        self._mesh = mesh
        self._loop = loop
        self._loader = loader
        self._reader = sharing.Reader(mesh, loader)
        self._offers = True
        self.splits = False  # it also offers to divide rows
        if why := sharing.obstacle(mesh, loader):
            self._decline(why)

    def _decline(self, why: str) -> None:
        if self._offers:
            sharing.decline(self._mesh, why)
        self._offers = False

    def _divide(self, size: int, count: int, epoch: int, whole: bool = False) -> Batch:
        """Begin a step that has count of the usual size micro-batches."""
        clock = self._mesh.session.clock
        if not self._loop.sets_rates:
            self._decline("its optimizer has no learning rate that Starling can set")
        portion = clock.portion if self._offers and not whole and clock.skips else None
        trained = sharing.trained_by(self._loop.optimizers)
        batch = Batch(sharing.layout_of(self._loader, size, self.splits), portion, count, epoch, trained)
        if self._offers:
            clock.offer_batch(batch)
        else:
            clock.withdraw_batch()
        self._loop.gradients.scale(trained, batch.weight / batch.noise)
        return batch

    def _begin_work(self, item: Any, batch: Batch, index: int) -> Any:
        """Return this peer's rows of a micro-batch."""
        if batch.grain > 1:  # the script takes the mean of those rows
            trained = sharing.trained_by(self._loop.optimizers)
            self._loop.gradients.scale(trained, batch.share_of(index) * batch.weight / batch.noise)
        batch.begin_work()
        return sharing.own_rows(item, batch, index)


class Nested(Accumulation):
    """The inner loop of starling.accumulate."""

    _iteration = 0  # the loop's position at the previous call
    _end = 0  # of the previous call's micro-batches, in the endless sequence of the loader's

    def step(self, size: int, splits: bool) -> Iterator[Any]:
        """Yield this peer's micro-batches of the current step, or their indexes if there is no loader."""
        self.splits = splits
        self._mesh.separate_generators()
        earlier = [other for other in self._loop.nested.values() if other._iteration == self._loop.position]
        for other in earlier:
            other._decline("it calls starling.accumulate more than once in an iteration")
            self._offers = False
        self._iteration = self._loop.position
        first = max((self._mesh.session.clock.origin + self._iteration - 1) * size, self._end)
        self._end = first + size
        length = length_hint(self._loader) or size
        batch = self._divide(size, size, first // length)
        for index in batch.own:
            place = divmod(first + index, length)
            for item in [index] if self._loader is None else self._reader.take(lambda: iter(self._loader), *place):
                yield self._begin_work(item, batch, index)
                batch.end_work()
        self._loop.gradients.scale_further(1 / batch.noise)


class Flat(Accumulation):
    """The inner loop of starling.epochs, in which the script takes a step after every size-th micro-batch.

    A step is divided only if the previous one has shown that the script would step after this peer's last micro-batch.
    """

    def __init__(self, mesh: Mesh, loop: Loop, loader: Any, size: int, counter: Counter | None) -> None:
        super().__init__(mesh, loop, loader)
        self._size = size
        self.accumulates = size > 1
        self._counter = counter
        self._follows = False  # the last full step has ended where it should
        self._enumerated = False  # the script uses starling.enumerate
        self._number: int | None = None  # of a new micro-batch; those of a step count up to its last index in the epoch

    def step(self, begin: Callable[[], Iterator[Any]], epoch: int, step: int, length: int) -> Iterator[Any]:
        """Yield this peer's micro-batches of a step of an epoch that has length micro-batches."""
        first = step * self._size
        end = min(first + self._size, length)
        batch = self._divide(self._size, end - first, epoch, whole=not self._follows)
        for number, index in enumerate(batch.own, end - len(batch.own)):
            for item in self._reader.take(begin, epoch, first + index):
                self._number = number
                if self._counter:
                    self._counter.set(ends_step=number == end - 1, ends_epoch=number == length - 1)
                yield self._begin_work(item, batch, index)
                batch.end_work()
            if number < end - 1:
                self._check_within_step()
        if end - first == self._size:
            self._follows = self._loop.stepped

    def take_number(self, default: int) -> int:
        """Return the number of the micro-batch that step has just yielded, or the default for any other item."""
        number, self._number = self._number, None
        self._enumerated |= number is not None
        return default if number is None else number

    def _check_within_step(self) -> None:
        """Stop sharing if leaving out micro-batches would change what the script does."""
        if not self._enumerated and not (self._counter and self._counter.used):
            self._decline("its inner loop uses neither starling.enumerate nor Accelerator.accumulate")
        elif self._loop.stepped:
            self._decline(f"its optimizer does not step after each {self._size} batches of an epoch")
        elif self._loop.schedules.moved:
            self._decline("it steps a scheduler after each micro-batch")
        if not self._offers:
            self._mesh.session.clock.withdraw_batch()
