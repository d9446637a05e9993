"""The learning rates of PyTorch's optimizers, and the schedulers that set them."""

from __future__ import annotations

import warnings
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

from .._devices.late import Late
from .._devices.settings import assign, copy_of, is_tensor
from .kinds import algorithm_of


class Rates:
    """Reads learning rates. Of one that is a tensor on a device, it knows the value at the last copy of parameters."""

    def __init__(self, late: Late) -> None:
        self._late = late
        self._known: dict[tuple[int, int], Any] = {}  # by optimizer and group

    def largest(self, optimizers: Iterable[Any]) -> float | None:
        """Return the largest learning rate, or None if there is none."""
        keys = []
        for optimizer in optimizers:
            for i, group in enumerate(optimizer.param_groups):
                if group.get("lr") is not None:
                    keys.append(key := (id(optimizer), i))
                    self._late.tensor(("rate", key), group["lr"], partial(self._known.__setitem__, key))
        return max((float(self._known[key]) for key in keys if key in self._known), default=None)


def adjustable(optimizers: Iterable[Any]) -> bool:
    """Report whether the optimizers take their learning rates from their groups. Adafactor may compute its own."""
    groups = [group for optimizer in optimizers for group in optimizer.param_groups]
    return bool(groups) and all(group.get("lr") is not None and not group.get("relative_step") for group in groups)


class Gain:
    """Multiplies learning rates for one optimizer step. Schedulers, logs and checkpoints see the script's own."""

    def __init__(self) -> None:
        self._saved: list[tuple[dict[str, Any], Any]] = []
        self._raised: list[Any] = []
        self._others: list[tuple[dict[str, Any], str, Any, Any]] = []  # group, key, the script's value, the new one

    def apply(self, optimizer: Any, gain: float) -> None:
        """Multiply the rates until restore is called."""
        self.restore()
        if gain == 1:
            return
        groups = optimizer.param_groups
        self._saved = [(group, copy_of(group["lr"])) for group in groups]
        for group, rate in self._saved:  # groups may share one tensor
            assign(group, "lr", rate * gain)
        self._raised = [group["lr"] for group in groups]
        for group in groups:
            self._shorten_memory(optimizer, group, gain)

    def _set(self, group: dict[str, Any], key: str, value: Any) -> None:
        self._others.append((group, key, group[key], value))
        group[key] = value

    def _shorten_memory(self, optimizer: Any, group: dict[str, Any], gain: float) -> None:
        """Each step covers gain steps of the schedule, so the optimizer's means would be that many times older."""
        betas: Any = group.get("betas") or []
        if any(map(is_tensor, (group["lr"], *betas))):  # a compiled step would be compiled again
            return
        if is_adam(optimizer):
            self._set(group, "betas", (betas[0] ** ((1 + gain) / 2), betas[1]))
        elif betas and algorithm_of(optimizer) == "lion":
            self._set(group, "betas", (betas[0], betas[1] ** gain))
        elif "alpha" in group and algorithm_of(optimizer) == "rmsprop":
            self._set(group, "alpha", group["alpha"] ** gain)

    def restore(self) -> None:
        """Put back the exact values, unless the script has set others since."""
        saved, self._saved = self._saved, []
        for (group, rate), raised in zip(saved, self._raised):
            if group["lr"] is raised:
                assign(group, "lr", rate)
        while self._others:
            group, key, own, changed = self._others.pop()
            if group[key] is changed:
                group[key] = own


def is_adam(optimizer: Any) -> bool:
    """Report whether it is PyTorch's Adam or AdamW. Other optimizers give their betas other meanings."""
    kind = type(getattr(optimizer, "optimizer", optimizer))  # accelerate wraps them
    return kind.__module__.startswith("torch.optim.") and kind.__name__ in ("Adam", "AdamW")


def settings_of(group: dict[str, Any]) -> dict[str, Any]:
    """Copy the settings of a parameter group that a scheduler may change."""
    return {key: copy_of(group[key]) for key in ("lr", "momentum", "betas") if key in group}


def set_settings(group: dict[str, Any], settings: dict[str, Any]) -> None:
    """Restore a result of settings_of."""
    for key, value in settings.items():
        assign(group, key, value)


def follows_loss(scheduler: Any) -> bool:
    """Report whether a scheduler reacts to a metric, like ReduceLROnPlateau, instead of counting steps."""
    return hasattr(getattr(scheduler, "scheduler", scheduler), "patience")


def advance(scheduler: Any, steps: int) -> None:
    """Step a scheduler for steps that this peer has not taken."""
    if scheduler is not None and not follows_loss(scheduler):
        for _ in range(steps):
            scheduler.step()


def count_of(scheduler: Any) -> int:
    """Return the number of steps that a scheduler has taken. ChainedScheduler leaves the counting to its parts."""
    scheduler = getattr(scheduler, "scheduler", scheduler)  # accelerate wraps them
    if hasattr(scheduler, "last_epoch"):
        return int(scheduler.last_epoch)
    return max(map(count_of, getattr(scheduler, "_schedulers", ())), default=0)


@contextmanager
def quietly() -> Iterator[None]:
    """Hide PyTorch's warning about a scheduler that steps before its optimizer has."""
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", message=r".*lr_scheduler\.step\(\)")
        yield
