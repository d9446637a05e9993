"""Makes a peer behave like one on a slower machine, for starling run --slow."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager


def factor() -> float:
    """Return how many times slower this peer is to be."""
    return max(float(os.environ.get("STARLING_SLOWDOWN") or 1), 1)


class Slowdown:
    """Stretches the script's time between two turns of the agent by the factor in STARLING_SLOWDOWN."""

    def __init__(self, rank: int = 0) -> None:
        self._extra = factor() - 1 if rank == 0 else 0  # the other ranks wait for the first
        self._began: float | None = None

    def begin_step(self) -> None:
        self._began = time.perf_counter()

    @contextmanager
    def waiting(self) -> Iterator[None]:
        """Leave out a wait for other peers."""
        self.end_step()
        yield
        self.begin_step()

    def end_step(self) -> None:
        began, self._began = self._began, None
        if began is not None and self._extra > 0:
            time.sleep((time.perf_counter() - began) * self._extra)
