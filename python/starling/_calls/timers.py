"""Estimates how long one machine would have needed for a pass of which this peer has computed some rows."""

from __future__ import annotations

from collections import deque

KEPT = 2  # times of whole passes


class Timer:
    """The forward or the backward passes of one kind of call."""

    def __init__(self) -> None:
        self._rates: deque[float] = deque(maxlen=KEPT)  # of whole passes, for each value of their input

    def lone(self, took: int, share: float, size: int) -> float:
        """Return the time of a whole pass over an input of some size. A share of its rows has taken some time."""
        if share == 1:
            self._rates.append(took / size)
        if not self._rates:
            return took / share
        return min(max(min(self._rates) * size, took), took / share)
