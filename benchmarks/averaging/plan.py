"""The job, the machines, and the settings of each system."""

from __future__ import annotations

from typing import NamedTuple

STEPS = 200  # of the script
RATE = 6e-4  # its peak learning rate, which is the best for one machine
SPEEDS = (1, 1, 1, 0.25)
LINKS = (20, 100)  # Mbit/s, of each machine in each direction


class Settings(NamedTuple):
    """What is tuned for a system."""

    system: str  # a key of systems.JOIN
    steps: int = STEPS  # of the schedule; for hivemind, the batches of all machines
    rate: float = RATE
    machines: int = len(SPEEDS)  # the fastest ones
    rank: int = 0  # of PowerSGD; without it, hivemind averages models
    rounds: int = 0  # in which hivemind averages


class Job(NamedTuple):
    """The arguments of the script."""

    settings: Settings
    seed: int
    pace: float  # seconds of a step at speed 1
    machine: int
    meeting: str  # a folder that all machines share


ALONE = Settings("alone", machines=1)

# The settings for each link. They were chosen with seed 0, which the published runs do not use.
ROWS = {
    "alone": dict.fromkeys(LINKS, ALONE),
    "starling": dict.fromkeys(LINKS, Settings("starling")),
    "ddp": dict.fromkeys(LINKS, Settings("ddp", 70, 6e-4, rank=8)),
    "ddp-without-straggler": dict.fromkeys(LINKS, Settings("ddp", 80, 6e-4, machines=3, rank=8)),
    "hivemind": dict.fromkeys(LINKS, Settings("hivemind", 400, 6e-4, rounds=2)),
}
