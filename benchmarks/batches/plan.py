"""The jobs and the groups of peers that the benchmark measures."""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple

IMAGES = Path("/usr/share/datasets/fashion-mnist")


class Job(NamedTuple):
    """A script for one machine."""

    task: str  # of benchmarks.speedup
    steps: int
    micro_batches: int  # in a step
    rows: int  # in a micro-batch
    lr: float
    pace: float  # seconds for a micro-batch, at which four peers fit two cores


class Arm(NamedTuple):
    """A group of peers."""

    speeds: tuple[float, ...]
    killed: bool = False  # the last one dies half-way
    paced: bool = True
    mbit: float = 0
    ddp: bool = False  # PyTorch's DistributedDataParallel in place of Starling


JOBS = {
    "transformer": Job("transformer", 200, 16, 2, 0.01, 0.15),
    "cnn": Job("cnn", 200, 8, 16, 0.1, 0.3),
    "lora": Job("lora", 100, 8, 1, 2e-3, 1.4),
    "lora-2e-4": Job("lora", 100, 8, 1, 2e-4, 1.4),
}
ARMS = {
    "equal-2": Arm((1, 1)),
    "equal-4": Arm((1,) * 4),
    "equal-8": Arm((1,) * 8),
    "uneven": Arm((1, 1, 0.5, 0.25)),
    "killed": Arm((1,) * 4, killed=True),
    "100-mbit": Arm((1,) * 4, mbit=100),
    "unpaced": Arm((1, 1), paced=False),
    **{f"ddp-{n}": Arm((1,) * n, ddp=True) for n in (2, 4, 8)},
    "ddp-uneven": Arm((1, 1, 0.5, 0.25), ddp=True),
}
