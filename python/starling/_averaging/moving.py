"""Moves a script's moving averages and target networks over the steps that the clock skips.

A script does not say at which rate a copy follows the model, so that is measured from time to time.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import torch

from .._checks.watch import local, sample
from .._devices.host import fetch
from .._hooks import variables
from .._restore.holders import Copy, Originals
from .._restore.survey import Survey

Pairs = list[tuple[Any, Any]]  # the tensors of a copy, each with the parameter that it follows

PERIOD = 256  # steps between two measurements; before that they begin at the powers of two
MEASURED = 2  # consecutive steps in which a copy must move. One that moves at every N-th step number is right as it is.
MAX_ERROR = 0.2  # of the fit, relative to the copy's change
ROUNDING = 1e-3  # of that error
# If 1 / rate grows faster with each step, the copy counts its updates, as a plain mean does. It then spans the same
# share of the run with any number of steps.
MAX_GROWTH = 0.02


class MovingAverages:
    """The copies of one model. It does nothing until the clock skips a step."""

    def __init__(self, model: Any) -> None:
        self._model = model
        self._followers: dict[tuple[int, int], _Follower] = {}
        self._steps = 0  # since the first that was skipped

    def before_turn(self) -> None:
        """Measure what the script has done since the last turn."""
        for follower in self._followers.values():
            follower.end_step(self._steps)

    def after_turn(self, skipped: float) -> None:
        """Update the copies as the script would have in some steps."""
        if not skipped and not self._steps:
            return
        self._steps += 1
        is_power_of_two = self._steps & (self._steps - 1) == 0
        measures = self._steps >= MEASURED and is_power_of_two or self._steps % PERIOD == 0
        if measures:
            self._search()
        for follower in self._followers.values():
            follower.skip(skipped)
            follower.begin_step(measures)

    def _search(self) -> None:
        known, self._followers = self._followers, {}
        with variables.SEARCH.guard():
            for candidate in self._candidates():
                if pairs := [(own, p) for own, p in candidate if p.requires_grad and own.grad is None]:
                    key = id(pairs[0][0]), id(pairs[0][1])
                    self._followers[key] = known.get(key) or _Follower(pairs)

    def _candidates(self) -> Iterator[Pairs]:
        originals = Originals(self._model)
        survey = Survey(originals, [], closures=True)
        for holder in map(survey.holder, survey.holders):
            if isinstance(holder, Copy):
                yield from originals.candidates(holder)
        children = [list(child.parameters()) for child in self._model.children()]  # such as a momentum encoder
        for frozen in (each for each in children if not any(p.requires_grad for p in each)):
            shapes = [p.shape for p in frozen]
            yield from (list(zip(frozen, each)) for each in children if [p.shape for p in each] == shapes)


class _Follower:
    """A copy that may follow a part of the model."""

    def __init__(self, pairs: Pairs) -> None:
        self._pairs = pairs
        self._rate = 0.0  # for skipped steps
        self._latest = 0.0, 0  # the last measured rate, and its step
        self._rates: list[float] = []  # of the current measurement
        self._before: list[Any] = []  # the samples at the beginning of a measured step

    def skip(self, steps: float) -> None:
        if self._rate and steps:
            for own, parameter in self._pairs:
                local(own).lerp_(local(parameter).to(local(own)), 1 - (1 - self._rate) ** steps)

    def begin_step(self, measures: bool) -> None:
        if measures or self._rates:
            self._before = self._samples()

    def end_step(self, step: int) -> None:
        if not self._before:
            return
        (before, earlier), (after, later) = self._before, self._samples()
        self._before = []
        # The script updates the copy before the optimizer's step or, as most do, after it. Both fit a model that moves
        # in a straight line, but with other rates, and alternating between those would look like a falling rate.
        before_step, after_step = (_fit(after - before, model - before) for model in (earlier, later))
        error, rate = before_step if before_step[0] + ROUNDING < after_step[0] else after_step
        self._rates.append(rate if error < MAX_ERROR and 0 < rate < 1 else 0.0)
        if len(self._rates) == MEASURED:
            self._conclude(min(self._rates), step)
            self._rates = []

    def _conclude(self, rate: float, step: int) -> None:
        earlier, then = self._latest
        steady = rate and earlier and 1 / rate - 1 / earlier < MAX_GROWTH * (step - then)
        self._rate = rate if steady else 0.0
        self._latest = rate, step

    def _samples(self) -> list[Any]:
        """Return some values of the copy, and those of the model."""
        some = self._pairs[:: len(self._pairs) // 8 + 1]
        values = fetch([sample(local(t).flatten()) for pair in some for t in pair])
        return [torch.cat(values[side::2]).double() for side in (0, 1)]


def _fit(change: Any, gap: Any) -> tuple[float, float]:
    """Return the relative error and the factor of the multiple of a gap that is closest to a change."""
    if not change.any() or not gap.any():
        return 1.0, 0.0
    rate = float(change @ gap / (gap @ gap))
    return float((change - rate * gap).norm() / change.norm()), rate
