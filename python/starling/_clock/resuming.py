"""Continues the schedule of a loop that does not follow the run's clock, but begins at mesh.steps."""

from __future__ import annotations

from typing import Any

from . import rates

EVIDENCE = 2  # steps with each of which a scheduler must have moved by one


class StepCount:
    """The attribute Mesh.steps. It records that it was read; Session.steps is the same number without that effect."""

    def __get__(self, mesh: Any, owner: Any = None) -> int:
        if mesh is None:
            return 0
        mesh.session.steps_read = True
        return int(mesh.session.steps)

    def __set__(self, mesh: Any, steps: int) -> None:
        mesh.session.steps = steps


class LateSchedules:
    """The registered schedulers of a peer that has joined at a later step than they are at."""

    def __init__(self, schedulers: list[Any], first: int) -> None:
        """Call this in the loop's first step, whose number is first."""
        self._counts = [(each, rates.count_of(each)) for each in schedulers]
        self._first, self._steps = first, 0

    def step(self) -> None:
        """Call this in each later step. It advances the schedulers that have turned out to be per-step."""
        self._steps += 1
        self._counts = [(each, count) for each, count in self._counts if rates.count_of(each) == count + self._steps]
        if self._steps == EVIDENCE:
            for each, count in self._counts:
                rates.advance(getattr(each, "scheduler", each), self._first - count)
            self._counts = []
