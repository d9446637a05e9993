"""The run's clock as the agent reports it, and the loop of the script that follows it."""

from __future__ import annotations

import logging
import math
from collections.abc import Mapping
from typing import Any, NamedTuple

from .limits import Limit
from .moments import SecondMoments
from .portions import Batch, Portion
from .rates import Rates

log = logging.getLogger("starling")

ROUNDING = 1e-6  # steps by which a sum of fractions may fall short of a whole number


class Reading(NamedTuple):
    """What the agent has last said about the clock. All ranks of a process group have the same."""

    clocked: bool = False  # the run has a clock
    position: float = 0.0  # before the next step, in steps of the script as written
    gain: float = 1.0  # factor on the learning rate of the next step
    finished: bool = False  # the clock has reached the total, and the model is final
    sharing: bool = False  # the run's settings let its peers share batches


class Clock:
    """Translates between the run's position and the steps of one loop. A loop begins where the previous one ended."""

    def __init__(self, rates: Rates) -> None:
        self.rates = rates
        self.reading = Reading()
        self.origin = 0  # the run's position at step 0 of the current or the next loop
        self.length = 0  # of the loop that follows the clock; 0 if there is none
        self.stride = 1  # iterations of that loop in the current optimizer step; 0 if an earlier step has covered them
        self.rate: float | None = None  # the script's learning rate in the current step
        self.skipped = False  # the run had passed the end of a loop before that began
        self.portion: Portion | None = None  # of the next batch; None if each peer takes its own batches
        self.batch: Batch | None = None  # of the current step, if the loop can divide it
        self.momentum = 0.0  # of the optimizer in the current step
        self.moments = SecondMoments()
        self.missing: Mapping[str, Any] = {}  # the parts of the training set that no peer has trained
        self.takes_all = False  # the loop takes all its steps, at its own pace
        self._limit: Limit | None = None  # the lowest of the current step
        self._total = 0

    @property
    def skips(self) -> bool:
        """Whether a loop skips the steps that the clock does."""
        return self.length > 0 and not self.takes_all

    def limit(self, limit: Limit | None) -> None:
        """Bound the gain of the next step."""
        if limit and (self._limit is None or limit.gain < self._limit.gain):
            self._limit = limit

    @property
    def noise(self) -> float:
        """The factor by which the loop has divided the gradient of the current step."""
        return self.batch.noise if self.batch else 1.0

    @property
    def step(self) -> int:
        """The number of the loop's steps that the run has passed."""
        if self.reading.finished:
            return self.length
        return max(0, min(self.length, math.floor(self.reading.position + ROUNDING) - self.origin))

    def begin(self, length: int, resumed: int = 0) -> None:
        """Start a loop, which must apply the gain. resumed counts the steps that it takes over from an earlier one."""
        self.origin = max(0, self.origin - resumed)
        self.length, self.stride, self._total = length, 1, self.origin + length
        self.takes_all = False
        self.reading = self.reading._replace(finished=False)

    def nothing_left(self) -> bool:
        """Report whether the run has passed the end of the loop before it began, and tell the user if so."""
        if self.step < self.length:
            return False
        self.skipped = True
        log.warning(
            "the run has already finished these %d steps, so they are skipped; to train further, raise their number, "
            "or begin anew with starling exec --fresh",
            self.length,
        )
        return True

    def end(self, early: bool = False) -> None:
        """End the loop. early says that the script has left it before its last step."""
        self.origin += self.step if early else self.length
        self.length, self.stride = 0, 1
        self.batch = None
        self.reading = self.reading._replace(gain=1.0, finished=False)

    def read(self, answer: Mapping[str, Any]) -> None:
        """Take the clock from the message that ends the agent's turn."""
        if self.reading.clocked:
            finished = self.length > 0 and answer["kind"] == "stop" and answer.get("why") == "finished"
            position = max(self.reading.position, answer.get("clock", 0.0))
            self.reading = self.reading._replace(position=position, gain=answer.get("gain", 1.0), finished=finished)
            self.missing = answer.get("missing", {})
            if not finished:
                self.portion = Portion.read(answer["portion"]) if "portion" in answer else None

    def detach(self) -> None:
        """Train as the script is written, because the agent is gone."""
        self.reading = self.reading._replace(gain=1.0)
        self.portion = self.portion and Portion()

    def fields(self, steps: int) -> dict[str, Any]:
        """Return the clock's fields of a step message."""
        rate, self.rate = self.rate, None
        batch, self.batch = self.batch, None
        limit, self._limit = self._limit, None
        if steps and not self.length:
            self._total = 0
        fields: dict[str, Any] = {}
        if self._total and not self.takes_all:
            fields["total"] = self._total
        if steps and self.stride > 1:
            fields["stride"] = self.stride
        if steps and limit:
            fields["limit"] = limit._asdict()
        if steps and batch:
            fields["batch"] = {**batch.fields(), "momentum": self.momentum}
        if steps and rate is not None and math.isfinite(rate):
            fields["rate"] = rate
        return fields if self.reading.clocked else {}
