"""Tells a Trainer's loss functions apart by their autograd graphs, so that each gets a trial of its own."""

from __future__ import annotations

from ..._summing import ranks

Shape = frozenset[str]  # see traces.shape_of
MAX_REJECTIONS = 8  # trials; after those, no rows are divided any more


class Losses:
    """The graph of a micro-batch's loss is known only after its pass, so a task with a new one is trained twice.

    Micro-batches are named by their numbers in the step. All ranks call the methods together, except for note.
    """

    def __init__(self) -> None:
        self._divisible: set[Shape] = set()
        self._indivisible: set[Shape] = set()
        self._rejections = 0
        self.begin_step()

    def begin_step(self) -> None:
        """Forget the micro-batches of the last step."""
        self.whole: set[int] = set()  # whose rows must not be divided
        self.known: set[int] = set()  # those of them that have needed no trial
        self._accepted: set[int] = set()  # by a trial
        self._new: dict[int, set[Shape]] = {}  # that await one
        self._seen: dict[int, set[Shape]] = {}  # in the current task

    def is_new(self, number: int) -> bool:
        """Report whether a micro-batch has a loss that no trial has seen."""
        return number in self._new

    def accept(self, number: int, shapes: list[Shape]) -> None:
        """Record a successful trial, with the shapes of its passes."""
        self._accepted.add(number)
        self._divisible.update(shapes, self._new.pop(number, ()))

    def reject(self, number: int, shapes: list[Shape]) -> bool:
        """Record a failed trial. Report whether micro-batches with another loss may still be divided."""
        self._rejections += 1
        self._indivisible.update({*shapes, *self._new.pop(number, ())} - self._divisible)
        self.whole.add(number)
        is_another_loss = bool(self._divisible) and not self._divisible.issuperset(shapes[:1])
        return is_another_loss and self._rejections < MAX_REJECTIONS

    def note(self, number: int, shapes: list[Shape]) -> None:
        """Record the loss of some rows of a micro-batch."""
        self._seen.setdefault(number, set()).update(shapes)

    def confirm(self, has_divided: bool) -> bool:
        """End a task, and report whether all its losses are known to be divisible."""
        seen, self._seen = self._seen, {}
        is_confirmed = True
        for number, shapes in (item for each in (ranks.gather(seen) if has_divided else ()) for item in each.items()):
            if number in self._accepted:
                self._divisible |= shapes
            elif shapes & self._indivisible:
                self.whole.add(number)
                self.known.add(number)
                is_confirmed = False
            elif not shapes <= self._divisible:
                self._new.setdefault(number, set()).update(shapes)
                is_confirmed = False
        return is_confirmed
