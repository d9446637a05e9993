"""Gives the agent its turns in a loop that the script owns."""

from __future__ import annotations

import time

from ..mesh import Mesh
from .sharing import Sharing

# Short steps have a common turn of the agent. It may take TURN_SHARE of their time, within these seconds.
TURN_SHARE, MIN_INTERVAL, MAX_INTERVAL = 0.01, 0.1, 1.0


class Turns:
    """Counts the steps of one loop, and reports them."""

    def __init__(self, mesh: Mesh, sharing: Sharing) -> None:
        self._mesh = mesh
        self._sharing = sharing
        self.steps = 0  # that have ended
        self._unreported = 0  # steps since the last turn
        self._was_shared = False  # the last of them
        self._due = 0.0  # the time of the next turn

    def end_step(self, is_shared: bool) -> None:
        """End a step whose gradient all optimizers have used."""
        is_news, self._was_shared = is_shared != self._was_shared, is_shared
        self.steps += 1
        self._unreported += 1
        if is_news or time.monotonic() >= self._due or not self._sharing.skip_turn():
            self.report()

    def end_loop(self) -> None:
        """Give the agent a turn for all steps that have ended, although a further one may have begun."""
        if self._unreported:
            self._sharing.drop_step()
            self.report()

    def report(self) -> None:
        """Give the agent a turn between two steps, unless it knows of all."""
        steps, self._unreported = self._unreported, 0
        if steps:
            began = time.monotonic()
            self._mesh.push(steps=steps)
            self._mesh.pull()
            now = time.monotonic()
            self._due = now + min(max((now - began) / TURN_SHARE, MIN_INTERVAL), MAX_INTERVAL)
