"""The job, the machines, and the settings of each system."""

from __future__ import annotations

from typing import NamedTuple

STEPS = 200  # of the script
RATE = 6e-4  # its peak learning rate, which no other beats clearly on one machine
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
    "ddp": {20: Settings("ddp", 74, 8e-4, rank=24), 100: Settings("ddp", 67, 9e-4, rank=96)},
    "ddp-without-straggler": {
        20: Settings("ddp", 108, 8e-4, machines=3, rank=6),
        100: Settings("ddp", 93, 9e-4, machines=3, rank=16),
    },
    "hivemind": {
        20: Settings("hivemind", 350, 1e-3, machines=3, rounds=2),
        100: Settings("hivemind", 330, 1e-3, machines=3, rounds=3),
    },
}
