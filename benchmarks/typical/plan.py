"""The job and the groups of peers that the benchmark measures."""

from __future__ import annotations

from typing import NamedTuple

STEP_SECONDS = 7.6  # on one machine, on average
MICRO_BATCHES = 4
ROWS = 2  # in each
STARLING = ("starling", "starling-padded")
SYSTEMS = (*STARLING, "ddp", "ddp-padded")


class Job(NamedTuple):
    """The arguments of the script."""

    seed: int
    steps: int
    rank: int  # of LoRA, which trains 73,728 times as many parameters
    speed: float = 0  # of this machine; 0: no pacing
    system: str = "alone"

    def seconds(self, size: float) -> float:
        """Return the time of a call at speed 1. Its size is 1 for an average micro-batch."""
        return STEP_SECONDS / MICRO_BATCHES * size


class Arm(NamedTuple):
    """A group of peers."""

    speeds: tuple[float, ...]
    mbit: float = 0
    delay: float = 0  # seconds, each way


ARMS = {
    "equal-2": Arm((1, 1)),
    "1-gbit": Arm((1,) * 4, mbit=1000),
    "100-mbit": Arm((1,) * 4, mbit=100, delay=0.02),
}
