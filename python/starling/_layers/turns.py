"""Lets other threads use the model and its device, but only while the script waits."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager


class Ticket:
    """The place of one thread in the queue."""

    def __init__(self) -> None:
        self.is_void = False
        self.passed = -1  # the last wait of the script in which it was not ready


class Turns:
    """At most one thread has the turn. The script gets it back as soon as that thread has finished."""

    def __init__(self) -> None:
        self.script: int | None = None  # the identity of its thread, as long as it gives turns
        self.lent = 0  # nanoseconds of all turns
        self._changed = threading.Condition()
        self._waits = 0
        self._is_waiting = False
        self._is_taken = False
        self._queue: list[Ticket] = []

    @contextmanager
    def waiting(self) -> Iterator[None]:
        """Surround code that touches neither the model nor its device. In other threads, that has no effect."""
        if threading.get_ident() != self.script:
            yield
            return
        with self._changed:
            self._waits += 1
            self._is_waiting = True
            self._changed.notify_all()
        try:
            yield
        finally:
            with self._changed:
                self._is_waiting = False
                self._changed.wait_for(lambda: not self._is_taken)

    @contextmanager
    def queued(self, ticket: Ticket) -> Iterator[None]:
        """Keep a place for several turns."""
        with self._changed:
            self._queue.append(ticket)
        try:
            yield
        finally:
            with self._changed:
                self._queue.remove(ticket)
                self._changed.notify_all()

    @contextmanager
    def taking(self, ticket: Ticket, is_ready: Callable[[], bool]) -> Iterator[None]:
        """Wait for a turn in which a condition holds. Raise ConnectionAbortedError if the ticket becomes void."""
        with self._changed:
            while True:
                self._changed.wait_for(lambda: ticket.is_void or self._next() is ticket)
                if ticket.is_void:
                    raise ConnectionAbortedError
                if is_ready():
                    break
                ticket.passed = self._waits
                self._changed.notify_all()
            self._is_taken = True
        began = time.perf_counter_ns()
        try:
            yield
        finally:
            with self._changed:
                self.lent += time.perf_counter_ns() - began
                self._is_taken = False
                self._changed.notify_all()

    def own_time(self) -> int:
        """Return the nanoseconds of a clock that stands still during turns. Only the script may ask."""
        return time.perf_counter_ns() - self.lent

    def void(self, ticket: Ticket) -> None:
        """End the wait of a thread."""
        with self._changed:
            ticket.is_void = True
            self._changed.notify_all()

    def _next(self) -> Ticket | None:
        is_free = self._is_waiting and not self._is_taken
        return next((ticket for ticket in self._queue if is_free and ticket.passed != self._waits), None)


turns = Turns()
