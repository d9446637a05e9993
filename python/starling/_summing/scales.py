"""The loss scale of a script in float16. Gradients are summed without it, because another peer may have none."""

from __future__ import annotations

import weakref
from collections.abc import Callable
from functools import cache
from typing import Any

import torch

from .._hooks.patches import around
from .._session.session import Session

_used: weakref.WeakSet[Any] = weakref.WeakSet()  # the scalers that have scaled a loss in the current loop


def scaler_class() -> Any:
    """Return the class of all gradient scalers. Before version 2.3, PyTorch has only that for CUDA."""
    return getattr(torch.amp, "GradScaler", None) or vars(torch.cuda.amp)["GradScaler"]


def watch_scalers() -> None:
    """Notice the scaler of a new loop before the first backward pass that has its scale."""
    _used.clear()
    _patch_scalers()


@cache
def _patch_scalers() -> None:
    def scale(original: Callable[..., Any], scaler: Any, *args: Any, **options: Any) -> Any:
        _used.add(scaler)
        return original(scaler, *args, **options)

    around(scaler_class(), "scale", scale)


def scalers_of(session: Session) -> list[Any]:
    """Return the gradient scalers of the training state, including disabled ones."""
    unregistered = session.unregistered
    objects = [*session.training.followers().values(), *(unregistered.objects() if unregistered else ())]
    return [each for each in objects if hasattr(each, "get_scale")]


def _active_scalers(session: Session) -> set[Any]:
    """Return the scalers that apply to the loop. That of a trainer does even before this peer has had a task."""
    of_trainer = session.training.parts.get("scaler")
    used = {of_trainer} if of_trainer is not None else set(_used)
    enabled = {each for each in used if getattr(each, "is_enabled", bool)()}
    return enabled if len(enabled) < 2 else enabled.intersection(scalers_of(session))


class LossScale:
    """The scale of one step. It is 1 if the script has several, because it is then unknown which gradient has which."""

    def __init__(self, session: Session | None) -> None:
        """Without a session, the agent sums gradients with their scale."""
        self._session = session
        self._scaler: Any = None
        self._value = 1.0
        self._known = -1  # the scalers in _used at the last search

    @property
    def value(self) -> float:
        """The factor on the loss."""
        if self._session is not None and self._scaler is None and self._known != len(_used):
            self._known = len(_used)
            if len(active := _active_scalers(self._session)) == 1:
                self._scaler = active.pop()
                self._value = float(self._scaler.get_scale() or 1)
        return self._value

    @property
    def exists(self) -> bool:
        """Whether the script scales its loss."""
        return bool(self.value) and self._scaler is not None

    def lower(self) -> None:
        """Do what the scaler would after an overflow, which it will not see because other peers have done the work."""
        if self.value > 1:
            state = self._scaler.state_dict()
            self._value *= state["backoff_factor"]
            self._scaler.load_state_dict({**state, "scale": self._value, "_growth_tracker": 0})
