"""Advances the schedulers of a plain loop over the iterations that the clock skips.

A scheduler does not say how often the script steps it, so that is measured. A joining peer needs the run's learning
rate before it can measure: it begins with a guess, and corrects that after its first steps.
"""

from __future__ import annotations

import math
from collections import deque
from fractions import Fraction
from typing import Any

from .._clock import rates
from .._clock.positions import Positions
from .._devices.settings import assign

WINDOWS = 3  # optimizer steps in each of which a scheduler must have moved to count as per-step
PER_EPOCH = ("StepLR", "MultiStepLR", "ExponentialLR")  # the usual use of these classes in a loop over epochs

Saved = list[tuple[Any, dict[str, Any], list[dict[str, Any]]]]  # schedulers, their states, and their groups' settings


class Schedule:
    """One scheduler."""

    def __init__(self, scheduler: Any, base: int) -> None:
        """base is its count at iteration 0."""
        self.scheduler, self.base = scheduler, base
        self.moved = 0  # by the script, since the last optimizer step
        self.paces: deque[Fraction] = deque(maxlen=WINDOWS)
        self._owed = Fraction(0)

    @property
    def count(self) -> int:
        """The number of its steps so far."""
        return rates.count_of(self.scheduler)

    @property
    def pace(self) -> Fraction:
        """Its steps per iteration; 0 unless the script steps it with every optimizer step."""
        return min(self.paces, default=Fraction(0))

    def owed(self, iterations: int) -> int:
        """Return its steps in some skipped iterations, and carry the fraction over."""
        steps, self._owed = divmod(self._owed + self.pace * iterations, 1)
        return int(steps)

    def guess(self, length: int, epoch: int) -> Fraction:
        """Guess the pace in a loop with these numbers of iterations in all and in an epoch, which may be 0."""
        horizon = getattr(self.scheduler, "total_steps", None) or getattr(self.scheduler, "T_max", None)
        if epoch and (horizon * epoch <= length if horizon else type(self.scheduler).__name__ in PER_EPOCH):
            return Fraction(1, epoch)
        return Fraction(1, max(1, length // max(1, int(horizon)))) if horizon else Fraction(1)


class Schedules:
    """The schedulers of one loop. They are a part of the training state."""

    def __init__(self, schedulers: list[Any], bases: dict[Any, int], length: int, epoch: int) -> None:
        """bases has the counts at which earlier loops have left schedulers. epoch is 0 in a loop over steps."""
        self._all = [Schedule(each, bases.get(each, 0)) for each in schedulers]
        self._bases, self._length, self._epoch = bases, length, epoch
        self._counts: list[int] = []
        self._before_guess: Saved = []
        self._positions = Positions(schedulers, length)

    @property
    def measured(self) -> bool:
        """Whether the paces are known."""
        return all(len(each.paces) == WINDOWS for each in self._all)

    @property
    def unsettled(self) -> int:
        """The most steps in which the learning rates may still be guessed."""
        return WINDOWS if self._before_guess else 0

    def begin(self, position: int) -> None:
        """Move to the loop's first iteration."""
        if position == 0:
            for each in self._all:
                each.base = each.count
            return
        self._before_guess = self.save()
        # A scheduler that has moved was restored from a checkpoint, and is a better start than a guess.
        fresh = [each for each in self._all if each.count <= each.base]
        self._move_to({each: each.guess(self._length, self._epoch) * position for each in fresh})
        for each in fresh:
            for group in each.scheduler.optimizer.param_groups:
                if group["lr"] < 0:  # the guess has passed the end of a linear decay
                    assign(group, "lr", 0.0)

    @property
    def moved(self) -> bool:
        """Whether the script has stepped a scheduler in the current iteration."""
        return self._counts != [each.count for each in self._all]

    def enter(self) -> None:
        """Note that the script begins an iteration."""
        self._counts = [each.count for each in self._all]

    def leave(self) -> None:
        """Note that the script has ended an iteration."""
        for each, count in zip(self._all, self._counts):
            each.moved += each.count - count

    def stepped(self, iterations: int, position: int) -> None:
        """Measure an optimizer step that took some iterations. position is the number of the next one."""
        for each in self._all:
            each.paces.append(Fraction(max(0, each.moved), iterations))
            each.moved = 0
        if self._before_guess and self.measured:
            self._correct(position)

    def skip(self, iterations: int) -> None:
        """Advance the per-step schedulers."""
        self._advance({each: each.owed(iterations) for each in self._all})

    def skip_epochs(self, epochs: int) -> None:
        """Advance the other schedulers, if the script has stepped them before."""
        self._advance({each: epochs for each in self._all if not each.pace and each.count > each.base})

    def end(self) -> None:
        """Record where a later loop finds the schedulers."""
        self._bases.update({each.scheduler: each.count for each in self._all})

    def state_dict(self) -> dict[str, Any]:
        return self._positions.state_dict()

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Replace any guess. The move does not count as one of the script."""
        before = [each.count for each in self._all]
        self._positions.load_state_dict(state)
        self._counts = [count + each.count - old for count, each, old in zip(self._counts, self._all, before)]
        self._before_guess = []

    def save(self) -> Saved:
        """Return the current state, for one call of load."""
        saved = []
        for each in self._all:
            groups = [rates.settings_of(group) for group in each.scheduler.optimizer.param_groups]
            saved.append((each.scheduler, dict(each.scheduler.state_dict()), groups))
        return saved

    def load(self, saved: Saved) -> None:
        """Return to an earlier state."""
        for scheduler, state, groups in saved:
            scheduler.load_state_dict(state)
            for group, settings in zip(scheduler.optimizer.param_groups, groups):
                rates.set_settings(group, settings)

    def _correct(self, position: int) -> None:
        """Replace the guess. A scheduler that has not moved in a loop over steps may wait for its turn."""
        self.load(self._before_guess)
        self._before_guess = []
        epochs = Fraction(position - 1, self._epoch) if self._epoch else Fraction(0)
        self._move_to({each: each.pace * position or epochs for each in self._all})

    def _move_to(self, counts: dict[Schedule, Fraction]) -> None:
        with rates.quietly():
            self._advance({each: each.base + math.floor(count) - each.count for each, count in counts.items()})

    def _advance(self, steps: dict[Schedule, int]) -> None:
        """Step the schedulers in turn, as the script would: each may multiply the rate that another has set."""
        for i in range(max(steps.values(), default=0)):
            for each, count in steps.items():
                if i < count and each.count < getattr(each.scheduler, "total_steps", math.inf):
                    each.scheduler.step()
