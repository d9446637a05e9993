"""What the systems of the benchmark have in common: the peers, their step times, and the description of a run."""

from __future__ import annotations

import random
from typing import Any, NamedTuple

PEERS = 4
BATCH = 64  # of one peer
DELAY = 0.02  # seconds that are added to a step, like a wait for a GPU
SLOWDOWN = 0.18  # further seconds in a slow step

# The probability that a step is slow, for each peer.
SCENARIOS = {
    "equal": (0.0, 0.0, 0.0, 0.0),
    "straggler": (0.0, 0.0, 0.0, 1.0),
    "pauses": (0.05, 0.05, 0.05, 0.05),
}
SYSTEMS = ("ddp", "starling", "hivemind")


class Run(NamedTuple):
    """Everything that determines a measurement."""

    system: str
    scenario: str
    seed: int
    data: str
    rate: float  # the learning rate
    target: float  # accuracy
    seconds: float  # after which the run is given up
    settings: dict[str, Any]  # of the system


def delay(scenario: str, rank: int, draw: random.Random) -> float:
    """Return the seconds to add to a peer's next step."""
    return DELAY + SLOWDOWN * (draw.random() < SCENARIOS[scenario][rank])


def capacity(scenario: str, step: float) -> float:
    """Return the peers' total step rate relative to that without slow steps. A normal step takes step seconds."""
    return sum(step / (step + SLOWDOWN * slow) for slow in SCENARIOS[scenario]) / PEERS
