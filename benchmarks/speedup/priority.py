"""Threads of lower priority.

The peers stand for separate machines, so the computation of one must not delay the agent of another.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

T = TypeVar("T")


def accelerator() -> ThreadPoolExecutor:
    """Return a thread for the work that has to keep a pace."""
    return ThreadPoolExecutor(1, initializer=os.nice, initargs=(12,))


def when_idle(work: Callable[[], T]) -> T:
    """Do work that is not timed."""
    idle = (0, os.SCHED_IDLE, os.sched_param(0))
    with ThreadPoolExecutor(1, initializer=os.sched_setscheduler, initargs=idle) as thread:
        return thread.submit(work).result()
