"""One process of speedup.py: speedup_process.py TRIAL_AS_JSON IMAGES RESULT_FOLDER [PEER]

The peers stand for separate machines, so the computation of one must not delay the agent of another. It runs on threads
of lower priority.
"""

from __future__ import annotations

import importlib
import os
import sys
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


if __name__ == "__main__":
    when_idle(lambda: importlib.import_module("torch"))
    importlib.import_module("speedup_loops").main(*sys.argv[1:])
