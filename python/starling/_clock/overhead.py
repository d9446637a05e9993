"""Separates the time that Starling adds to a step from the time that the script would need on one machine."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar

T = TypeVar("T")


class Overhead:
    """A context for Starling's own work and waits, which may be nested. All times are in nanoseconds."""

    def __init__(self) -> None:
        self._total = 0
        self._depth = 0
        self._entered = 0
        self._copies = 0

    def __enter__(self) -> None:
        if not self._depth:
            self._entered = time.perf_counter_ns()
        self._depth += 1

    def __exit__(self, *_: object) -> None:
        self._depth -= 1
        if not self._depth:
            self._total += time.perf_counter_ns() - self._entered

    def of(self, function: Callable[..., T]) -> Callable[..., T]:
        """Return a function that runs inside the context."""

        def inside(*args: Any) -> T:
            with self:
                return function(*args)

        return inside

    def script_time(self) -> int:
        """Read a clock that stands still inside the context."""
        return (self._entered if self._depth else time.perf_counter_ns()) - self._total

    @contextmanager
    def except_for(self) -> Iterator[None]:
        """Count some time inside the context as the script's, such as that of its loader or of its queued kernels."""
        began = time.perf_counter_ns()
        yield
        if self._depth:
            self._entered += time.perf_counter_ns() - began

    @contextmanager
    def copying(self) -> Iterator[None]:
        """Enter the context to code or copy a vector."""
        began = time.perf_counter_ns()
        with self:
            yield
        self._copies += time.perf_counter_ns() - began

    def add_copying(self, nanoseconds: int) -> None:
        """Count the kernels that a device has run between those of the script."""
        self._total += nanoseconds
        self._copies += nanoseconds

    def take_copies(self) -> int:
        """Return the time of coding and copying since the last call."""
        copies, self._copies = self._copies, 0
        return copies


overhead = Overhead()  # of the thread that trains; a backward pass blocks that while its hooks run
