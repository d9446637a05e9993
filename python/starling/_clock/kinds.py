"""The kinds of optimizers, and the gain that each tolerates.

The gain assumes that one step at g times the rate replaces g steps. That fails if an optimizer derives the length of
its steps from their number or their history. Its interface does not show that, so only known algorithms get a gain.
"""

from __future__ import annotations

import math
import re
from typing import Any

from .limits import Limit

ALGORITHM = re.compile(
    r"(?:fused|paged|deepspeedcpu|sparse|singledevice)?"
    r"(sgd|adam|nadam|adamax|rmsprop|lion|muon|adafactor)w?(?:\d+bit|fp8|tf|withauxadam|schedulefree)?"
)
OWN_RATE = re.compile(r"adadelta|adagrad|prodigy|dadapt|rprop|lbfgs|radam|asgd")
# The packages whose optimizers only pass a step on, and the attributes that hold the inner optimizer.
WRAPPERS = ("accelerate.", "deepspeed.", "lightning", "pytorch_lightning.", "opacus.", "torch.distributed.")
INNER = ("optimizer", "_optimizer", "original_optimizer", "optim")
SCHEDULE_FREE = {"k", "r", "lr_max", "weight_lr_power"}
ALLOWED = "_starling_allows_gain"


def allow_gain(optimizer: Any) -> None:
    """Declare that an optimizer which Starling does not know tolerates a higher learning rate over fewer steps."""
    vars(unwrapped(optimizer))[ALLOWED] = True


def unwrapped(optimizer: Any) -> Any:
    """Return the optimizer that computes the steps."""
    if any(kind.__module__.startswith(WRAPPERS) for kind in type(optimizer).__mro__):
        for inner in map(vars(optimizer).get, INNER):
            if hasattr(inner, "param_groups"):
                return unwrapped(inner)
    return optimizer


def algorithm_of(optimizer: Any) -> str:
    """Return the algorithm of a class, or of the one whose step it inherits. It is empty if that is unknown."""
    for kind in type(unwrapped(optimizer)).__mro__:
        if match := ALGORITHM.fullmatch(kind.__name__.lower()):
            return match[1]
        if "step" in vars(kind) and not _only_profiles(kind):
            break
    return ""


def _only_profiles(kind: Any) -> bool:
    """PyTorch gives each class a wrapper of its step, also of an inherited one."""
    return not getattr(kind.step, "__qualname__", "").startswith(f"{kind.__qualname__}.")


def limit_of(optimizer: Any, rate: float, step: int) -> Limit | None:
    """Return the bound of an optimizer of PyTorch or Keras, which has a learning rate at a step of the script."""
    optimizer = unwrapped(optimizer)
    if ALLOWED in vars(optimizer):
        return None
    name = type(optimizer).__name__
    algorithm = algorithm_of(optimizer)
    groups = getattr(optimizer, "param_groups", [{}])
    if OWN_RATE.search(name.lower()) or any(group.get("relative_step") for group in groups):
        return Limit(1, f"{name} sets the length of its own steps, so it gets no gain; peers can still share batches")
    if not algorithm:
        advice = "share batches, or call starling.allow_gain(optimizer) and check with starling run --compare"
        return Limit(1, f"{name} is not known to tolerate a gain: {advice}")
    if getattr(optimizer, "use_ema", False):
        return Limit(1, "the moving average of use_ema would lag under a gain")
    if any(group.keys() >= SCHEDULE_FREE and group["k"] < group.get("warmup_steps", 0) for group in groups):
        return Limit(1, f"{name} counts the steps of its warm-up itself, so the gain begins after them")
    caps_rate = algorithm == "adafactor" and "relative_step" not in groups[0]  # that of transformers does not
    if caps_rate and rate > 0:
        return Limit(max(1, 1 / (rate * math.sqrt(step + 1))), "Adafactor caps the raised rate at 1 / sqrt(step)")
    return None


def share_in_weights(optimizer: Any, group: dict[str, Any]) -> float:
    """Return the share of a change in the sequence z of a Schedule-Free optimizer that its last step gave the weights.

    The weights lie between z and its running average. A mix is a correction of the last step, so z must move by the mix
    over this share. Peers whose weights agree over time then also agree on z and on the average, without sending them.
    """
    known = {**vars(optimizer), **group}  # ScheduleFreeWrapper has some of the settings as attributes
    if not known.get("weight_sum") or not known.get("train_mode") or not known.keys() >= SCHEDULE_FREE:
        return 1.0
    momentum = vars(optimizer).get("momentum") or known.get("betas", [known.get("momentum", 0)])[0]
    newest = known["k"] ** known["r"] * known["lr_max"] ** known["weight_lr_power"] / known["weight_sum"]
    return float(1 - momentum * (1 - newest))
