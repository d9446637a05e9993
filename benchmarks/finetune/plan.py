"""The arms of the benchmark, their tuned settings, and the description of one run."""

from __future__ import annotations

from typing import Any, NamedTuple

POINTS = 5  # evaluations in a trial


class Arm(NamedTuple):
    """An algorithm on some peers."""

    title: str
    slowness: tuple[int, ...]  # each peer's step time, in paces


ARMS = {
    "starling": Arm("Starling", (1, 1, 1, 10)),
    "alone": Arm("one peer alone", (1,)),
    "ddp": Arm("DDP", (1, 1, 1, 10)),
    "diloco": Arm("DiLoCo", (1, 1, 1, 10)),
    "ddp-fast": Arm("DDP without the straggler", (1, 1, 1)),
    "diloco-fast": Arm("DiLoCo without the straggler", (1, 1, 1)),
}

# The best settings found with --settings: the last fields of a Trial.
TUNED: dict[str, dict[str, list[Any]]] = {
    "full": {
        "starling": [4e-4],
        "alone": [2e-4],
        "ddp": [4e-4],
        "diloco": [4e-4, 1, 1, 0],
        "ddp-fast": [4e-4],
        "diloco-fast": [2e-4, 1, 1, 0],
    },
    "lora": {
        "starling": [8e-3],
        "alone": [2e-3],
        "ddp": [8e-3],
        "diloco": [4e-3, 11, 1, 0.5],
        "ddp-fast": [4e-3],
        "diloco-fast": [4e-3, 13, 1, 0.5],
    },
}


class Trial(NamedTuple):
    """One training run."""

    method: str
    arm: str
    seconds: float
    pace: float
    mbit: float
    seed: int
    lr: float  # falls linearly to zero
    rounds: int = 0  # of DiLoCo, which determine its local steps
    outer_lr: float = 0.7
    momentum: float = 0.9

    def settings(self) -> str:
        outer = f", {self.rounds} rounds, outer lr {self.outer_lr:g}, momentum {self.momentum:g}"
        return f"lr {self.lr:g}" + (outer if self.rounds else "")
