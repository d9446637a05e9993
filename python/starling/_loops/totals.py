"""Adds the other peers' terms to a sum over an epoch, as in `total += loss.item()` before `total / len(loader)`."""

from __future__ import annotations

from types import FrameType
from typing import Any

import numpy as np

from .._hooks import source, variables
from .._summing.gradients import TALLIES
from .._summing.step import SharedStep, Step


class Totals:
    """The sums of the calling loop.

    A term that the script adds after its last backward pass misses the peers' sum. It travels with the next one, and
    this peer's own stands in for those of all peers until then.
    """

    def __init__(self, names: list[str]) -> None:
        frame = source.calling_frame()
        scope = variables.locals_of(frame) if frame and names else {}
        self.names = [name for name in names if _is_number(scope.get(name))][: TALLIES - 1]
        self._per_micro_batch = np.zeros(len(self.names), bool)  # it has been seen to change before the end of a step
        self._late: Any = 0.0  # this peer's terms that the last sum lacks
        self._stand_in: Any = 0.0
        self._before: Any = 0.0  # the values at the start of the step
        self._submitted: Any = 0.0  # those at its sum
        self._epoch = -1
        self._frame: FrameType | None = None  # of the loop, during a step

    def begin(self, step: Step, observes: bool) -> None:
        """Begin a step. observes says that it is a whole one, in which observe is called."""
        is_shared = isinstance(step, SharedStep)
        if step.batch.epoch != self._epoch or not is_shared:
            self._late = self._stand_in = 0.0
        self._epoch = step.batch.epoch
        self._frame = source.calling_frame() if self.names and (is_shared or observes) else None
        if self._frame:
            self._before = self._submitted = self._values()
            if isinstance(step, SharedStep):
                step.tally = self._tally

    def observe(self) -> None:
        """Note which sums have changed, after a micro-batch that is not the last of its step."""
        if self._frame and not self._per_micro_batch.all():
            self._per_micro_batch |= self._values() != self._before

    def end(self, step: Step) -> None:
        """Give the variables their values after the whole batch."""
        if self._frame and isinstance(step, SharedStep) and step.tallies:
            peers, *sums = step.tallies[: len(self.names) + 1]
            values = self._values()
            self._late = values - self._submitted
            right = self._before - self._stand_in + sums + peers * self._late
            self._stand_in = peers * self._late
            scope = variables.locals_of(self._frame)
            for name, change, counts in zip(self.names, (right - values).tolist(), self._per_micro_batch):
                if counts:
                    is_count = isinstance(scope[name], int)
                    variables.assign(self._frame, name, scope[name] + (round(change) if is_count else change))
        self._frame = None

    def _tally(self) -> list[float]:
        self._submitted = self._values()
        return [1.0, *(self._submitted - self._before + self._late)]

    def _values(self) -> Any:
        scope = variables.locals_of(self._frame) if self._frame else {}
        return np.array([float(scope[name]) if _is_number(scope.get(name)) else 0.0 for name in self.names])


def _is_number(value: Any) -> bool:
    return isinstance(value, (int, float)) or getattr(value, "shape", None) in ((), (1,))
