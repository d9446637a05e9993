"""Gives all peers the learning rates of the speaker's ReduceLROnPlateau."""

from __future__ import annotations

import itertools
import weakref
from collections.abc import Callable
from typing import Any

from .._agent import board
from .._devices.settings import assign
from .._hooks.patches import around
from ..mesh import Mesh


def torch(package: Any) -> None:
    """Patch the scheduler, which the Trainer and Lightning use too."""

    def read(scheduler: Any) -> list[float]:
        return [float(group["lr"]) for group in scheduler.optimizer.param_groups]

    def write(scheduler: Any, rates: list[float]) -> None:
        for group, rate in zip(scheduler.optimizer.param_groups, rates):
            assign(group, "lr", rate)
        scheduler._last_lr = rates

    plateaus = Plateaus("torch", read, write)
    around(package.optim.lr_scheduler.ReduceLROnPlateau, "__init__", plateaus.begin)
    around(package.optim.lr_scheduler.ReduceLROnPlateau, "step", plateaus.step)


class Plateaus:
    """The schedulers of one class. Each keeps its own best score, for the case that its peer takes over."""

    def __init__(
        self, name: str, read: Callable[[Any], list[float]], write: Callable[[Any, list[float]], None]
    ) -> None:
        self._read = read
        self._write = write
        self._new_keys = (f"plateau/{name}/{number}" for number in itertools.count())
        self._keys: weakref.WeakKeyDictionary[Any, str] = weakref.WeakKeyDictionary()
        self._applied: dict[str, list[float]] = {}  # once, because the script may set other rates later
        Mesh.observers.append(self._follow)

    def begin(self, original: Callable[..., None], scheduler: Any, *args: Any, **options: Any) -> None:
        """Wrap the method with which a schedule begins."""
        original(scheduler, *args, **options)
        self._keys[scheduler] = next(self._new_keys)

    def step(self, original: Callable[..., None], scheduler: Any, *args: Any, **options: Any) -> None:
        """Wrap the method that may lower the rates."""
        before = self._read(scheduler)
        original(scheduler, *args, **options)
        after = self._read(scheduler)
        mesh, key = Mesh.current, self._keys.get(scheduler)
        if after == before or key is None or mesh is None or not mesh.session.decision.applies:
            return
        if mesh.session.decision.defers():
            self._write(scheduler, before)
        elif board.speaks():
            self._applied[key] = after
            board.post(key, after, version=int(mesh.session.clock.reading.position))

    def _follow(self, mesh: Mesh) -> None:
        for scheduler, key in list(self._keys.items()):
            rates = board.read(key) if mesh.session.decision.applies and not mesh.session.shares else None
            if _are_rates(rates) and rates != self._applied.get(key):
                self._applied[key] = rates
                self._write(scheduler, [float(rate) for rate in rates])


def _are_rates(note: Any) -> bool:
    return isinstance(note, list) and bool(note) and all(type(x) in (int, float) and 0 <= x < 1e9 for x in note)
