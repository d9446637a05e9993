"""The job, and what its processes record."""

from __future__ import annotations

from typing import NamedTuple

MACHINES = 4
MICRO_BATCHES = 12  # of a step, which three or four machines can divide
MICRO_BATCH_SECONDS = 1 / 3


class Record(NamedTuple):
    """The end of a step at one machine."""

    time: float  # of time.monotonic, which all processes share
    trained: int  # micro-batches whose gradients are in the model
    machine: int  # from 1
    script: int  # its process
    parent: int  # the agent, or torchrun
