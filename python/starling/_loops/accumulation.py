"""The micro-batches of a plain loop whose iterations are optimizer steps. It imports PyTorch."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from operator import length_hint
from typing import Any

from .._hooks import backward
from .._hooks.accelerator import Counter
from .._summing.batch import Batch, Piece
from .._summing.figures import is_figure
from .._summing.holders import ShardHolders
from .._summing.sharing import SEVERAL_GRADIENTS, Sharing
from .._summing.step import SharedStep, Step
from ..mesh import Mesh
from . import sharing
from .loop import Loop
from .sums import epoch_sums, step_sums
from .totals import Totals


class Accumulation:
    """Divides the steps of one loop over one loader, which may be None."""

    def __init__(self, mesh: Mesh, loop: Loop, loader: Any) -> None:
        self._mesh = mesh
        self._loop = loop
        self._loader = loader
        self._sharing = Sharing(mesh, loader, lambda: loop.optimizers)
        self._reader = sharing.Reader(mesh, loader, self._sharing.order)
        self.splits = False  # it also offers to divide rows
        self._passes = 0  # the backward passes since the last piece began, up to the optimizer's step
        self._piece: Piece | None = None  # the last that has begun
        self._last_pass = 0  # the number of the one after which the gradients are summed; 0 if none is awaited
        self._totals = Totals({})  # none with rows, where a term may be a mean or a sum
        if why := sharing.obstacle(mesh, loader):
            self._sharing.decline(why)
        self._sharing.open()
        self._undo = backward.follow(self._after_backward, self._before_backward) if self._sharing.offers else None
        self._sharing.offers = self._undo is not None

    def close(self) -> None:
        """End the loop."""
        self._sharing.close()
        self._mesh.session.sharing = None
        if self._undo:
            self._undo()

    def _batch(self, size: int, repeats: bool, number: int, epoch: int, length: int) -> Batch:
        """Describe a step that has length of the usual size micro-batches."""
        splits = self.splits and not isinstance(self._sharing.averaged, ShardHolders)  # its parameters take no hooks
        layout = sharing.layout_of(self._loader, size, splits)._replace(repeats=repeats)
        if not self._loop.sets_rates:
            self._sharing.decline("its optimizer has no learning rate that Starling can set")
        self._last_pass = 0
        return Batch(layout, number, epoch, length, number + self._loop.schedules.unsettled)

    def _begin_work(self, step: Step, piece: Piece) -> None:
        self._loop.gradients.scale(self._sharing.replica.parameters if piece.share < 1 else [], piece.share)
        self._passes = 0
        self._piece = piece
        step.begin_work(piece)

    def _before_backward(self, loss: Any) -> None:
        step = self._sharing.step
        if isinstance(step, SharedStep) and step.is_audited and self._piece and is_figure(loss):
            step.record_scaled(self._piece, loss)

    def _after_backward(self) -> None:
        if (step := self._sharing.step) is None:
            return
        self._passes += 1
        session = self._mesh.session
        if self._passes > 1 and not session.process_trained and session.watch.changed():  # as SAM does
            self._sharing.decline(SEVERAL_GRADIENTS)
        if self._passes == self._last_pass:
            self._loop.gradients.release()
            step.finish()
        elif self._passes > self._last_pass > 0:
            self._sharing.decline("the number of its backward passes varies")
        self._totals.after_backward()


class Place:
    """Where the steps of starling.accumulate begin in the endless sequence of micro-batches. Their size may change."""

    def __init__(self) -> None:
        self._size = 0
        self._offset = 0

    def first_of(self, step: int, size: int) -> int:
        """Return the first micro-batch of a step. Earlier steps had the size of the last call."""
        self._offset += step * ((self._size or size) - size)
        self._size = size
        return step * size + self._offset

    def state_dict(self) -> dict[str, int]:
        return {"size": self._size, "offset": self._offset}

    def load_state_dict(self, state: dict[str, int]) -> None:
        self._size = int(state["size"])
        self._offset = int(state["offset"])


class Nested(Accumulation):
    """The inner loop of starling.accumulate."""

    _iteration = 0  # the loop's position at the previous call
    _end = 0  # of the previous call's micro-batches, in the endless sequence of the loader's
    _differentiates = False  # the inner loop has been seen to compute gradients, and not only losses

    def __init__(self, mesh: Mesh, loop: Loop, loader: Any) -> None:
        super().__init__(mesh, loop, loader)
        self._place = Place()
        if self._sharing.offers:
            mesh.session.training.add("place", self._place)

    def step(self, size: int, splits: bool) -> Iterator[Any]:
        """Yield this peer's micro-batches of the current step, or their indexes if there is no loader."""
        self.splits = splits
        self._mesh.separate_generators()
        earlier = [other for other in self._loop.nested.values() if other._iteration == self._loop.position]
        for other in earlier:
            other._sharing.decline("it calls starling.accumulate more than once in an iteration")
            other._sharing.close()
            self._sharing.offers = False
        is_first = not self._iteration
        self._iteration = self._loop.position
        number = self._mesh.session.clock.origin + self._iteration - 1
        first = self._place.first_of(number, size)
        if not self._sharing.offers:  # an iteration may have several calls
            first = max(first, self._end)
        self._end = first + size
        epoch, first = (0, 0) if self._loader is None else divmod(first, length_hint(self._loader) or size)
        step = self._sharing.begin(
            self._batch(size, is_first or self._differentiates, self._iteration - 1, epoch, size)
        )
        if is_first and self._sharing.offers and not splits:
            self._totals = Totals({name: [] for name in step_sums()}, confirmed=True)
        self._totals.begin(step)
        while step.task:
            yield from self._task(step, first)
            if is_first and step.offered:
                self._differentiates |= any(p.grad is not None for p in self._sharing.replica.parameters)
            if not self._differentiates:
                self._last_pass = 1
                break
            self._loop.gradients.release()
            step.submit(repeats=True)
        self._totals.end()

    def _task(self, step: Step, first: int) -> Iterator[Any]:
        for piece in step.task:
            items = [piece.number]
            if self._loader is not None:
                items = self._reader.take(lambda: iter(self._loader), step, first, piece)
            self._begin_work(step, piece)
            yield from items
            step.end_work()
            self._differentiates |= self._passes > 0


class Flat(Accumulation):
    """The inner loop of starling.epochs, in which the script takes a step after every size-th micro-batch.

    A step is divided only once another has shown that the script would step after this peer's last micro-batch.
    """

    def __init__(self, mesh: Mesh, loop: Loop, loader: Any, size: int, counter: Counter | None) -> None:
        super().__init__(mesh, loop, loader)
        self._size = size
        self.accumulates = size > 1
        self._counter = counter
        self._usual_passes = 0  # in the last micro-batch of that step
        self._left_over = False  # the last batch has had no optimizer step, so its gradient may count for the next
        self._enumerated = False  # the script uses starling.enumerate
        self._number: int | None = None  # of a new micro-batch; those of a step count up to its last index in the epoch

    def step(self, begin: Callable[[], Iterator[Any]], epoch: int, index: int, length: int) -> Iterator[Any]:
        """Yield this peer's micro-batches of a step of an epoch that has length micro-batches."""
        first = index * self._size
        end = min(first + self._size, length)
        batch = self._batch(self._size, False, epoch * math.ceil(length / self._size) + index, epoch, end - first)
        step = self._sharing.begin(batch, whole=not self._usual_passes)
        if not self._usual_passes and self._sharing.offers and not self.splits:
            self._totals = Totals(epoch_sums())
        self._totals.begin(step, observes=not self._usual_passes)
        if self._sharing.divided and not self._left_over:  # the script may clear them at an index that this peer lacks
            for p in self._sharing.replica.parameters:
                if p.grad is not None:
                    p.grad.zero_()
        for number, piece in enumerate(step.task, end - len(step.task)):
            for item in self._reader.take(begin, step, first, piece):
                self._number = number
                if self._counter:
                    self._counter.set(ends_step=number == end - 1, ends_epoch=number == length - 1)
                self._last_pass = self._usual_passes if number == end - 1 else 0
                self._begin_work(step, piece)
                yield item
                step.end_work()
            if number < end - 1:
                self._check_within_step()
                self._totals.observe()
        step.finish()
        self._totals.end()
        self._left_over = not self._loop.stepped
        if self._loop.stepped and not self._usual_passes and end - first == min(self._size, length):
            self._usual_passes = self._passes
            if not self._passes:
                self._sharing.decline("it does not call backward for its last micro-batch")

    @property
    def summed(self) -> list[str]:
        """The script's variables that get the terms of all peers."""
        return self._totals.names

    def take_number(self, default: int) -> int:
        """Return the number of the micro-batch that step has just yielded, or the default for any other item."""
        number, self._number = self._number, None
        self._enumerated |= number is not None
        return default if number is None else number

    def _check_within_step(self) -> None:
        """Stop sharing if leaving out micro-batches would change what the script does."""
        if not self._enumerated and not (self._counter and self._counter.used):
            self._sharing.decline("its inner loop uses neither starling.enumerate nor Accelerator.accumulate")
        elif self._loop.stepped:
            self._sharing.decline(f"its optimizer does not step after each {self._size} batches of an epoch")
        elif self._loop.schedules.moved:
            self._sharing.decline("it steps a scheduler after each micro-batch")
