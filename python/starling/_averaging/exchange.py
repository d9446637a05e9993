"""The exchange in which each peer runs its own optimizer, and the agents average the parameters."""

from __future__ import annotations

from typing import Any

from .._clock.clock import ROUNDING, Clock
from .._devices.late import Late
from .._exchange import Exchange
from ..model import Model
from .copies import Copies
from .lasting import Lasting
from .moving import MovingAverages


class Averaging(Exchange):
    """Averaging for one PyTorch module."""

    def __init__(self, model: Model, module: Any, copies: Copies, clock: Clock, late: Late) -> None:
        self._copies = copies
        self._clock = clock
        self._averages = MovingAverages(module)
        self._lasting = Lasting(model.averaged_parameters(), late)
        self._stepped_from: float | None = None  # the clock before the step whose turn is under way

    def prepare_turn(self, steps: int, optimized: bool) -> None:
        self._prepare_parameters()
        if steps:
            self._lasting.check(optimized)

    def before_skip(self) -> None:
        if self._clock.stride:
            self._averages.before_turn()
            self._stepped_from = self._clock.progress

    def after_turn(self) -> None:
        start, self._stepped_from = self._stepped_from, None
        if start is not None:
            skipped = (self._clock.progress - start) / self._clock.stride - 1
            self._averages.after_turn(skipped if skipped > ROUNDING else 0)

    def after_mix(self) -> bool:
        return self._lasting.after_mix()

    def finish(self) -> None:
        if self._lasting.measuring:
            self._prepare_parameters()

    def _prepare_parameters(self) -> None:
        """Let the copies of the parameters follow from here on, and remove the patterns of after_mix."""
        self._copies.before_turn()
        if self._lasting.before_turn():
            self._copies.follow()
