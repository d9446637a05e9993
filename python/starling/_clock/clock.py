"""The run's clock as the agent reports it, and the loop of the script that follows it."""

from __future__ import annotations

import logging
import math
from collections.abc import Mapping
from typing import Any, ClassVar, NamedTuple

from .limits import Limit
from .rates import Rates
from .units import Shape, Unit

log = logging.getLogger("starling")

ROUNDING = 1e-6  # steps by which a sum of fractions may fall short of a whole number


class Reading(NamedTuple):
    """What the agent has last said about the clock. All ranks of a process group have the same."""

    clocked: bool = False  # the run has a clock
    position: float = 0.0  # before the next step, in steps of the script as written
    gain: float = 1.0  # factor on the learning rate of the next step
    finished: bool = False  # the clock has reached the total, and the model is final
    sharing: bool = False  # the run's settings let its peers share batches
    sums: bool = False  # the agent sums their gradients
    audits: bool = False  # it compares the results of its peers
    skips_turns: bool = False  # it needs no turn after each shared step
    diverted: bool = False  # this peer's last step was not on the script's own batch


class Clock:
    """Translates between the run's position and the steps of one loop. A loop begins where the previous one ended.

    Other modules read its attributes, and change them only through its methods. test_structure.py checks that.
    """

    loops: ClassVar[int] = 0  # that this process has begun; it identifies a loop in notes to other peers
    _is_in_loop: ClassVar[bool] = False  # a loop that begins before the last has ended is a further try of that

    def __init__(self, rates: Rates) -> None:
        self.rates = rates
        self.reading = Reading()
        self.origin = 0  # the run's position at step 0 of the current or the next loop
        self.length = 0  # of the loop that follows the clock; 0 if there is none
        self.stride = 1  # iterations of that loop in the current optimizer step; 0 if an earlier step has covered them
        self.rate: float | None = None  # the script's learning rate in the current step
        self.skipped = False  # the run had passed the end of a loop before that began
        self.missing: Mapping[str, Any] = {}  # the parts of the training set that no peer has trained
        self.takes_all = False  # the loop takes all its steps, at its own pace
        self.lacks_total = False  # a loop of unknown length may share its batches
        self._limit: Limit | None = None  # the lowest of the current step
        self.allows_gain = True  # that of the last step was above 1
        self._total = 0
        self._from = 0  # the steps that the script has taken before the run began, until the agent has been told
        self.rows = 0  # in an iteration of the loop, if known
        self.unit = Unit()
        self._held_at: int | None = None  # see hold_at

    @property
    def declares_total(self) -> bool:
        """Whether the agent knows the end of the current loop, or of one after which the script has not trained."""
        return self._total > 0 and not self.takes_all

    @property
    def progress(self) -> float:
        """The run's position, in iterations of this loop."""
        unreported = self.unit.unreported * self.unit.run.stride if self.unit.run else 0
        position = self.reading.position if self._held_at is None else self._held_at
        return (position - self.origin + unreported) / self.unit.scale

    @property
    def is_held(self) -> bool:
        """Whether the loop follows the position of its own state, and not that of the agent."""
        return self._held_at is not None

    def hold_at(self, position: int | None) -> None:
        """Show the loop that position, or with None the agent's again."""
        self._held_at = position

    @property
    def skips(self) -> bool:
        """Whether a loop skips the steps that the clock does."""
        return self.length > 0 and not self.takes_all

    @property
    def step(self) -> int:
        """The number of the loop's steps that the run has passed."""
        if self.reading.finished:
            return self.length
        return max(0, min(self.length, math.floor(self.progress + ROUNDING)))

    # Loops.

    def continue_from(self, previous: Clock) -> None:
        """Begin where the loops of an earlier mesh of this process have ended."""
        self.origin = previous.origin

    def begin(self, length: int, resumed: int = 0) -> None:
        """Start a loop, which must apply the gain. resumed counts the steps that it takes over from an earlier one."""
        self.origin = max(0, self.origin - resumed)
        self._from = 0 if self.reading.position else resumed
        self.length, self.stride, self._total = length, 1, self.origin + length
        self.takes_all = False
        self.reading = self.reading._replace(finished=False)
        self.rows = 0
        Clock.loops += not Clock._is_in_loop
        Clock._is_in_loop = True
        self.unit = Unit(f"batch/{Clock.loops}", founds=self.step == 0)

    def begin_without_total(self) -> None:
        """Start a loop that takes all its steps, and runs until the script ends."""
        self.lacks_total = True
        self.allows_gain = False

    def learn_rows(self, rows: int) -> None:
        """Record the rows in an iteration of the loop, at all ranks together. 0 says that they are unknown."""
        self.rows = rows

    def take_all_steps(self) -> None:
        """Skip no further step of this loop."""
        self.takes_all = True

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
        self.origin += round((self.step if early else self.length) * self.unit.scale)
        Clock._is_in_loop = False
        self.unit = Unit()
        self.length, self.stride = 0, 1
        self.reading = self.reading._replace(gain=1.0, finished=False)

    def end_own_loop(self, length: int, taken: int) -> None:
        """End a loop of length steps in a run without a clock. taken counts all steps of this peer in the run."""
        self.origin = min(taken, self.origin + length)

    def step_outside_loop(self, steps: int) -> None:
        """Count steps that belong to no loop, so that the next loop does not take them for its own."""
        if not self.lacks_total:
            self.origin += steps

    # The current step.

    def record_rate(self, rate: float | None) -> None:
        """Record the script's learning rate, without the gain."""
        self.rate = rate

    def record_optimizer(self, optimizer: Any) -> None:
        """Record the settings of a PyTorch optimizer that is about to step. Of several, the largest rate counts."""
        self.rate = max(self.rate or 0.0, self.rates.largest([optimizer]) or 0.0)

    def limit(self, limit: Limit | None) -> None:
        """Bound the gain of the next step."""
        if limit and (self._limit is None or limit.gain < self._limit.gain):
            self._limit = limit

    def end_step(self, stride: int) -> None:
        """End an optimizer step that has covered stride iterations of the loop."""
        self.stride = stride

    def compare_batches(self) -> None:
        """Before a turn, take over the total of a peer that has a larger batch."""
        if self.length and self.rows and self.stride:
            self.unit.compare(Shape(self.length, self.rows, self.stride))
        if self.unit.run:
            self._total = self.origin + self.unit.run.length

    # The agent.

    def attach(self, welcome: Mapping[str, Any]) -> None:
        """Take the run's settings from the agent's first message."""
        keys = "clocked", "sharing", "sums", "audits", "skips_turns"
        self.reading = self.reading._replace(**{key: bool(welcome.get(key)) for key in keys})

    def adopt(self, reading: Reading, unit: list[Any]) -> None:
        """Take the reading and the exported unit of rank 0, at another rank of a process group."""
        self.reading = reading
        self.unit.follow(unit)

    def read(self, answer: Mapping[str, Any]) -> None:
        """Take the clock from the message that ends the agent's turn."""
        if self.reading.clocked:
            at_total = answer["kind"] == "stop" and answer.get("why") == "finished"
            finished = at_total and self.length > 0
            if at_total and not self.length:  # the speaker has ended the loop that this peer has left
                self.origin = max(self.origin, min(self._total, int(answer.get("clock", 0))))
            gain = answer.get("gain", 1.0) * self.unit.share
            position = max(self.reading.position, answer.get("clock", 0.0))
            self.reading = self.reading._replace(position=position, gain=gain, finished=finished)
            self.reading = self.reading._replace(diverted=bool(answer.get("diverted")))
            self.missing = answer.get("missing", {})

    def detach(self) -> None:
        """Train as the script is written, because the agent is gone."""
        self.reading = self.reading._replace(gain=1.0)

    def count(self, steps: int) -> int:
        """Count optimizer steps of this peer, and return how many of the run's steps they complete."""
        return self.unit.count(steps)

    def report(self, steps: int) -> dict[str, Any]:
        """Return the clock's fields of a step message, and forget what was recorded of that step."""
        rate, self.rate = self.rate, None
        limit, self._limit = self._limit, None
        if steps and not self.length:
            self._total = 0
        fields: dict[str, Any] = {}
        if self.declares_total:
            fields["total"] = self._total
        stride = self.unit.run.stride if self.unit.run else self.stride
        if steps and stride > 1:
            fields["stride"] = stride
        if steps and not self.lacks_total:
            self.allows_gain = limit is None or limit.gain > 1
        if steps and self._from:
            fields["from"], self._from = self._from, 0
        if steps and limit:
            fields["limit"] = limit._asdict()
        if steps and rate is not None and math.isfinite(rate):
            fields["rate"] = rate
        return fields if self.reading.clocked else {}
