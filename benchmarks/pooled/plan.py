"""The figures of QLoRA with a 32B model on an RTX 4090 and an NVMe disk, and the cases of the benchmark."""

from __future__ import annotations

import os
from typing import NamedTuple

# The benchmark has a quarter of the 64 layers, and a quarter of each activation. All times and sizes are then a quarter
# of the real ones, and the links keep their rates.
SCALE = 1 / 4
# This variable makes all times longer by a factor, and the links slower. The cores then have less to do in each second.
STRETCH_VARIABLE = "POOLED_STRETCH"
STRETCH = float(os.environ.get(STRETCH_VARIABLE, "1"))
LAYERS = round(64 * SCALE)
MICRO_BATCHES = 4
LAYER_BYTES = 31.2e9 * 0.516 / 64  # in NF4
READ_SECONDS = STRETCH * LAYER_BYTES / 3e9
TOKEN_SECONDS = STRETCH * 32.8e9 / (2413 * 8.03e9) / 64 / 3  # in each of a layer's three passes
TOKEN_BYTES = 2 * 5120 * SCALE
TRAINED = 1 << 21  # weights of each layer's adapter
WIDTH = 256  # of what the cores really compute


class Case(NamedTuple):
    """Some peers, and the target of their speed."""

    resident: tuple[int, ...]  # layers, by peer
    mbit: float  # 0: loopback
    tokens: int
    baseline: str
    target: float


GIGABIT = 1000 / STRETCH
QUARTERS = (LAYERS // 4,) * 4
CASES = {
    "gigabit": Case(QUARTERS, GIGABIT, 512, "disk", 1.7),
    "loopback": Case(QUARTERS, 0, 512, "whole", 1.8),
    "large": Case((LAYERS, *QUARTERS[1:]), GIGABIT, 512, "whole", 1),
    "slow": Case(QUARTERS, GIGABIT / 10, 2048, "disk", 1 / 1.05),
}
