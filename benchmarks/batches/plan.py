"""The jobs and the groups of peers that the benchmark measures."""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple

IMAGES = Path("/usr/share/datasets/fashion-mnist")
MODEL = "EleutherAI/pythia-14m"


class Job(NamedTuple):
    """A script for one machine."""

    task: str  # of benchmarks.speedup
    steps: int
    micro_batches: int  # in a step
    rows: int  # in a micro-batch
    lr: float
    pace: float  # seconds for a micro-batch with four peers
    rank: int = 32  # of LoRA, which then trains 12,288 times as many parameters


class Arm(NamedTuple):
    """A group of peers."""

    speeds: tuple[float, ...]
    killed: bool = False  # the last one dies half-way
    paced: bool = True
    mbit: float = 0
    delay: float = 0  # seconds, each way
    ddp: bool = False  # PyTorch's DistributedDataParallel in place of Starling


JOBS = {
    "transformer": Job("transformer", 150, 16, 2, 0.02, 0.4),
    "transformer-512": Job("transformer", 100, 16, 32, 0.02, 1.2),
    "cnn": Job("cnn", 150, 8, 16, 0.1, 0.8),
    "transformer-2": Job("transformer", 600, 2, 4, 0.01, 0.5),
    "cnn-2": Job("cnn", 600, 2, 16, 0.05, 0.5),
    "lora": Job("lora", 100, 8, 1, 1e-3, 2.4),
    "lora-2e-4": Job("lora", 100, 8, 1, 2e-4, 1.6),
    "lora-large": Job("lora", 100, 8, 1, 1e-3, 1.6, rank=128),
}
ARMS = {
    "equal-2": Arm((1, 1)),
    "equal-4": Arm((1,) * 4),
    "equal-8": Arm((1,) * 8),
    "uneven": Arm((1, 1, 0.5, 0.25)),
    "killed": Arm((1,) * 4, killed=True),
    "100-mbit": Arm((1,) * 4, mbit=100, delay=0.04),
    "unpaced": Arm((1, 1), paced=False),
    **{f"ddp-{n}": Arm((1,) * n, ddp=True) for n in (2, 4, 8)},
    "ddp-unpaced": Arm((1, 1), paced=False, ddp=True),
    "ddp-uneven": Arm((1, 1, 0.5, 0.25), ddp=True),
}
# The arms that each job runs by default. Eight micro-batches cannot be divided in proportion to the uneven speeds.
PUBLISHED = {
    "transformer": ["equal-2", "equal-4", "equal-8", "uneven", "killed", "ddp-2", "ddp-4", "ddp-8"],
    "transformer-512": ["unpaced"],
    "cnn": ["equal-4"],
    "transformer-2": ["equal-4"],
    "cnn-2": ["equal-4"],
    "lora": ["equal-4", "100-mbit", "unpaced", "ddp-unpaced"],
    "lora-2e-4": ["equal-4"],
    "lora-large": ["equal-4"],
}
