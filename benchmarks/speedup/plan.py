"""The tasks and arms of the benchmark, and the description and result of one run."""

from __future__ import annotations

from typing import NamedTuple


class Recipe(NamedTuple):
    """A script as it is tuned for one machine."""

    title: str
    steps: int
    lr: float
    pace: float  # seconds of a step
    at_once: int  # peers of all runs that fit on two cores at that pace, with their agents


TASKS = {
    "transformer": Recipe("a transformer from scratch", 2048, 6e-3, 0.25, 16),
    "cnn": Recipe("a CNN with SGD and BatchNorm", 2048, 0.04, 0.2, 24),
    "lora": Recipe("distilgpt2 with LoRA", 1024, 2e-3, 2.0, 8),
    "full": Recipe("distilgpt2, all parameters", 128, 2e-4, 6.0, 4),
}


class Arm(NamedTuple):
    """A way to train a task."""

    title: str
    system: str  # alone, ddp, ddp-best or starling
    speeds: tuple[float, ...]  # of the peers, relative to one machine
    target: float = 0  # speed-up
    recipe: str = "auto"
    jitter: float = 0  # step times are uniform within this fraction of their mean


EQUAL = {2: 1.8, 4: 3.0, 8: 4.5}  # targets by the number of peers
ARMS = {
    "alone": Arm("one machine", "alone", (1,)),
    **{f"equal-{n}": Arm(f"{n} equal peers", "starling", (1,) * n, target) for n, target in EQUAL.items()},
    "trickle": Arm("4 peers under trickle", "starling", (1,) * 4, 2.4, recipe="trickle"),
    "uneven": Arm("speeds 1, 1, 0.5, 0.1", "starling", (1, 1, 0.5, 0.1), 2.1),
    "jitter": Arm("4 peers, step times vary by 50 %", "starling", (1,) * 4, 2.5, jitter=0.5),
    **{f"ddp-{n}": Arm(f"DDP on {n}, unchanged rate", "ddp", (1,) * n) for n in EQUAL},
    **{f"ddp-best-{n}": Arm(f"DDP on {n}, best rate", "ddp-best", (1,) * n) for n in EQUAL},
}


def target_of(task: str, arm: str) -> float:
    """Return the speed-up to reach, or 0. The targets of equal peers are for small models and LoRA."""
    return 0 if task == "full" and arm.startswith("equal-") else ARMS[arm].target


UNCOMPRESSED_STEPS = 2  # the fewest with which PyTorch's PowerSGD hook begins


class Trial(NamedTuple):
    """One training run. Without an arm, one process trains unpaced on the batches of all peers."""

    task: str
    steps: int
    lr: float
    seed: int
    peers: int = 1
    arm: str = ""
    pace: float = 0
    settings: str = ""  # of --set, so that runs with other settings are kept apart
    mbit: float = 0  # each peer's rate in each direction; 0: no limit
    before: bool = False  # the agents are those of --before
    # With rounds, the peers of an unpaced run train apart, and DiLoCo's outer optimizer combines them that often.
    rounds: int = 0
    outer_lr: float = 1
    momentum: float = 0
    rank: int = 0  # with it, an unpaced run compresses its gradients as PowerSGD does


class Result(NamedTuple):
    """The measurements of a trial."""

    loss: float  # held out; the highest of all peers
    steps: list[float]  # of each peer
    seconds: float  # from the first step to the last peer's final model; 0 for an unpaced run
    identical: bool = True  # all peers ended with the same bits
    late: float = 0  # fraction of the steps that took longer than their pace
    ending: float = 0  # the part of seconds that follows the last step
    sent: float = 0  # bytes, by the peer that sent most
    saving: float = 0  # the part of ending that follows the agreement on one model, mostly for the last checkpoint
