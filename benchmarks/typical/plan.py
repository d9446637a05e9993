"""The job and the groups of peers that the benchmark measures."""

from __future__ import annotations

from typing import NamedTuple

STEP_SECONDS = 7.6  # on one machine, on average
MICRO_BATCHES = 4
ROWS = 2  # in each
STARLING = ("starling", "starling-whole")  # the second has share_rows=False
SYSTEMS = (*STARLING, "ddp", "ddp-fp16", "ddp-powersgd")


class Job(NamedTuple):
    """The arguments of the script."""

    seed: int
    steps: int
    rank: int  # of LoRA, which trains 73,728 times as many parameters
    fixed: float = 0  # the share of an average micro-batch's time that does not depend on its size
    speed: float = 0  # of this machine; 0: no pacing
    system: str = "alone"

    def seconds(self, size: float) -> float:
        """Return the time of a call at speed 1. Its size is 1 for an average micro-batch."""
        return STEP_SECONDS / MICRO_BATCHES * (self.fixed + (1 - self.fixed) * size)


class Arm(NamedTuple):
    """A group of peers."""

    speeds: tuple[float, ...]
    mbit: float = 0
    delay: float = 0  # seconds, each way
    fixed: float = 0  # see Job


ARMS = {
    **{f"equal-{n}": Arm((1,) * n) for n in (2, 3, 4)},
    **{f"fixed-{n}": Arm((1,) * n, fixed=0.5) for n in (2, 3, 4)},
    "1-gbit": Arm((1,) * 4, mbit=1000),
    "100-mbit": Arm((1,) * 4, mbit=100, delay=0.02),
    "uneven": Arm((1, 0.5), mbit=1000),
}
