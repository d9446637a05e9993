"""The positions of a loop's schedules. They differ from its step if the loop steps them only after a finite step."""

from __future__ import annotations

from copy import copy
from typing import Any

from .._devices.settings import assign
from . import rates

MAX_PACE = 256  # steps of a scheduler in one of the loop


class Positions:
    """A part of the training state. It moves schedulers by stepping them, so that they keep the script's settings."""

    def __init__(self, schedulers: list[Any], length: int) -> None:
        """The schedulers are those of a loop with length steps that has yet to begin."""
        counting = [each for each in schedulers if each is not None and not rates.follows_loss(each)]
        self._schedulers = sorted((getattr(each, "scheduler", each) for each in counting), key=_place)
        self._length = length
        self._first_counts = self.counts()
        self._first_states = [copy(each.state_dict()) for each in self._schedulers]
        self._first_settings = [rates.settings_of(group) for group in self._groups]

    @property
    def _groups(self) -> list[dict[str, Any]]:
        """The groups of the optimizers, which replace them whenever they load a state."""
        return [group for each in self._schedulers for group in _groups_of(each)]

    def counts(self) -> list[int]:
        """Return the steps that each scheduler has taken."""
        return [rates.count_of(each) for each in self._schedulers]

    def _plan(self) -> list[Any]:
        return [self._length, *(float(group.get("initial_lr", 0)) for group in self._groups)]

    def state_dict(self) -> dict[str, Any]:
        return {"counts": self.counts(), "plan": self._plan(), "rates": [float(g["lr"]) for g in self._groups]}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Take the rates too, unless the script was edited. A scheduler that follows a metric may have lowered them."""
        counts = [int(count) for count in state["counts"]]
        most = max(self._first_counts, default=0) + MAX_PACE * self._length
        if len(counts) != len(self._schedulers) or max(counts, default=0) > most:
            raise ValueError("it has other schedulers")
        if counts != self.counts() and all(map(int.__ge__, counts, self._first_counts)):
            self._move_to(counts)
        if state["plan"] == self._plan():
            for group, rate in zip(self._groups, state["rates"]):
                assign(group, "lr", float(rate))

    def _move_to(self, counts: list[int]) -> None:
        if any(map(int.__lt__, counts, self.counts())):
            self._begin_again()
        steps = [wanted - count for wanted, count in zip(counts, self.counts())]
        with rates.quietly():
            for i in range(max(steps)):  # in turn, because each may multiply the rate that another has set
                for each, count in zip(self._schedulers, steps):
                    if i < count:
                        each.step()

    def _begin_again(self) -> None:
        for each, state in zip(self._schedulers, self._first_states):
            each.load_state_dict(copy(state))
        for group, settings in zip(self._groups, self._first_settings):
            rates.set_settings(group, settings)


def _groups_of(scheduler: Any) -> list[dict[str, Any]]:
    groups = getattr(getattr(scheduler, "optimizer", None), "param_groups", ())
    return [group for group in groups if group.get("lr") is not None]


def _place(scheduler: Any) -> str:
    """Return a key that puts the schedulers in the same order in all processes."""
    shapes = [[tuple(p.shape) for p in group["params"]] for group in _groups_of(scheduler)]
    return f"{type(scheduler).__name__} {shapes} {[group.get('initial_lr') for group in _groups_of(scheduler)]}"
