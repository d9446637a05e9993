"""Adds the other peers' terms to the sums of a loop, as in `total += loss.item()` before `total / len(loader)`."""

from __future__ import annotations

import math
from collections.abc import Mapping
from types import FrameType
from typing import Any

from .._hooks import source, variables
from .._summing.figures import is_figure
from .._summing.step import SharedStep, Step
from .._summing.vector import TALLIES

Scope = Mapping[str, Any]


class Total:
    """One variable of the script.

    A *late* term is added after the backward pass, so the last one of a step misses the peers' sum. Each peer submits a
    prediction in its place, and the error of that in the next step. A multiple of the loss is predicted exactly.
    """

    def __init__(self, name: str, operands: list[str], confirmed: bool) -> None:
        """operands names the loop's variables in its term."""
        self.name = name
        self.confirmed = confirmed  # it is known to change before the end of a step
        self._operands = operands
        self._before = 0.0  # its value at the start of the step
        self._marked = 0.0  # that after the latest backward pass or task
        self._operand = 0.0  # at that time
        self._late = 0.0  # the last late term
        self._ratio: float | None = None  # of that to its operand
        self._is_multiple = False
        self._error = 0.0

    def begin(self, scope: Scope, continues: bool) -> None:
        """Begin a step. continues says that it follows a shared one of the same epoch."""
        self._before = self._marked = _number(scope.get(self.name))
        if not continues:
            self._error = 0.0

    def mark(self, scope: Scope) -> float:
        """Return what this peer submits for its terms since the last call."""
        earlier, self._marked = self._marked, _number(scope.get(self.name))
        self._operand = math.prod(_number(scope[name]) for name in self._operands if is_figure(scope.get(name)))
        return self._marked - earlier + self._prediction() + self._error

    def _prediction(self) -> float:
        return self._ratio * self._operand if self._is_multiple and self._ratio else self._late

    def corrected(self, scope: Scope, summed: float) -> Any:
        """Return the variable with the terms of all peers, except for this peer's late one."""
        self.mark(scope)
        value = scope[self.name]
        change = self._before + summed - self._prediction() - self._error - self._marked
        value = value + (round(change) if change.is_integer() else change)  # a count stays an integer
        self._marked = _number(value)
        return value

    def end_micro_batch(self, scope: Scope, is_last: bool) -> None:
        """Learn from the late term, unless the script has reset the variable."""
        value = _number(scope.get(self.name))
        self.confirmed |= not is_last and value != self._before
        late = value - self._marked
        self._error = 0.0
        if value == 0 or not math.isfinite(late):
            return
        self._error = late - self._prediction()
        self._late = late
        if self._operand:
            earlier, self._ratio = self._ratio, late / self._operand
            is_steady = earlier is None or math.isclose(earlier, self._ratio, rel_tol=1e-3)
            self._is_multiple = is_steady and not late.is_integer()


class Totals:
    """The sums of the calling loop."""

    def __init__(self, sums: Mapping[str, list[str]], confirmed: bool = False) -> None:
        """sums has the operands of each variable. See Total for those, and for confirmed."""
        frame = source.calling_frame() if sums else None
        scope = variables.locals_of(frame) if frame else {}
        self.names = [name for name in sorted(sums) if is_figure(scope.get(name))][:TALLIES]
        self._totals = [Total(name, sums[name], confirmed) for name in self.names]
        self._shared_epoch: int | None = None  # of the last step, if that was shared
        self._step: SharedStep | None = None  # until the variables have its sums
        self._observes = False
        self._frame: FrameType | None = None  # of the loop, during a step

    def begin(self, step: Step, observes: bool = False) -> None:
        """Begin a step. observes says that it is a whole one, which shows how the variables change."""
        continues = step.batch.epoch == self._shared_epoch
        self._step = step if isinstance(step, SharedStep) else None
        self._shared_epoch = step.batch.epoch if self._step else None
        self._observes = observes and not self._step
        self._frame = source.calling_frame() if self.names and (self._step or observes) else None
        for total, scope in self._each():
            total.begin(scope, continues)
        if self._step:
            self._step.tally = self._mark

    def after_backward(self) -> None:
        """Correct the variables as soon as the peers' sum is there, because the script may log them next."""
        if self._observes:
            self._mark()
        else:
            self._correct()

    def observe(self) -> None:
        """End a micro-batch that is not the last of its step."""
        for total, scope in self._each() if self._observes else ():
            total.end_micro_batch(scope, is_last=False)

    def end(self) -> None:
        """End the step."""
        self._correct()
        for total, scope in () if self._step else self._each():  # without a sum, there may have been no mark
            total.end_micro_batch(scope, is_last=True)
        self._frame = None

    def _correct(self) -> None:
        if self._frame and self._step and self._step.tallies:
            for (total, scope), summed in zip(self._each(), self._step.tallies):
                if total.confirmed and is_figure(scope.get(total.name)):
                    variables.assign(self._frame, total.name, total.corrected(scope, summed))
            self._step = None

    def _mark(self) -> list[float]:
        return [total.mark(scope) for total, scope in self._each()]

    def _each(self) -> list[tuple[Total, Scope]]:
        if self._frame is None:
            return []
        scope = variables.locals_of(self._frame)
        return [(total, scope) for total in self._totals]


def _number(value: Any) -> float:
    return float(value.item() if hasattr(value, "item") else value) if is_figure(value) else 0.0
