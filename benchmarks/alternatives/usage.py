"""Measures the processes that this process has started, directly or not, and the loopback interface. Linux only."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import numpy as np

from benchmarks.common.agents import memory


class Usage(NamedTuple):
    """Counters at one time."""

    time: float  # of time.monotonic, which all processes share
    cpu: float  # seconds
    sent: float  # bytes, including TCP/IP headers


def descendants() -> dict[int, float]:
    """Return the CPU seconds of each descendant, including those of its children that have exited."""
    parents, seconds = {}, {}
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with suppress(OSError):  # the process has exited
            fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
            parents[pid], seconds[pid] = int(fields[1]), sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
    found, generation = {}, {os.getpid()}
    while generation := {pid for pid, parent in parents.items() if parent in generation}:
        found.update({pid: seconds[pid] for pid in generation})
    return found


def sample() -> Usage:
    """Read the counters."""
    sent = re.findall(r"\blo:\s*(\d+)", Path("/proc/net/dev").read_text())[0]
    return Usage(time.monotonic(), sum(descendants().values()), int(sent))


def between(samples: Sequence[Usage], start: float, stop: float) -> Usage:
    """Return the growth of the counters in an interval, interpolating between samples."""
    times = [s.time for s in samples]
    return Usage(*(float(np.ptp(np.interp([start, stop], times, counter))) for counter in zip(*samples)))


def resident() -> int:
    """Return the anonymous and shared memory of this process and its descendants, counting each page once."""
    total = 0
    for pid in [os.getpid(), *descendants()]:
        with suppress(OSError):
            total += memory(f"{pid}/smaps_rollup", "Pss_Anon") + memory(f"{pid}/smaps_rollup", "Pss_Shmem")
    return total
