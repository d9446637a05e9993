"""Repeats a pass of a Trainer with fewer resident layers, after its device has run out of memory."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

import torch

from ..._hooks import heap
from ..._hooks.patches import around
from ..._layers import residency, shortage
from ..._session.generators import global_states, set_global_states
from ..._summing.traces import Snapshot

_may_repeat = ContextVar("may_repeat", default=True)


def attach(module: Any) -> None:
    """Patch the Trainer."""
    for name in "training_step", "prediction_step":
        around(module.Trainer, name, _repeating)


@contextmanager
def unrepeatable() -> Iterator[None]:
    """Let the error of a pass end the script."""
    token = _may_repeat.set(False)
    try:
        yield
    finally:
        _may_repeat.reset(token)


def _repeating(original: Callable[..., Any], trainer: Any, model: Any, inputs: Any, *args: Any, **options: Any) -> Any:
    has_own_remedy = trainer.args.auto_find_batch_size and not residency.is_limited()
    if not _may_repeat.get() or has_own_remedy or not residency.has_layers():
        return original(trainer, model, inputs, *args, **options)
    while True:
        before = Before(trainer, inputs)
        try:
            return original(trainer, model, inputs, *args, **options)
        except (RuntimeError, OSError) as error:
            if not shortage.is_shortage(error) or not before.is_restorable():
                raise
            heap.release(error)
            if not shortage.shrink():
                raise
        before.restore()


class Before:
    """What a pass changes. A model that is whole must cost nothing, so only one with absent layers gets copies."""

    def __init__(self, trainer: Any, inputs: Any) -> None:
        copies = residency.is_limited()
        trained = [p for group in getattr(trainer.optimizer, "param_groups", ()) for p in group["params"]]
        self._gradients = {p: p.grad.clone() if copies and p.grad is not None else p.grad for p in trained}
        self._versions = {each: each._version for each in self._gradients.values() if each is not None}
        self._metrics = Snapshot(torch.nn.Module(), trainer) if copies else None
        self._inputs = inputs
        self._items = dict(inputs) if hasattr(inputs, "update") else None  # a loss may pop its labels
        self._host_states = global_states()
        self._backend: Any = getattr(torch, trainer.args.device.type, None)
        self._device_state = self._backend.get_rng_state() if hasattr(self._backend, "get_rng_state") else None

    def is_restorable(self) -> bool:
        """Report whether the backward pass has yet to add to a gradient of which there is no copy."""
        return all(each._version == version for each, version in self._versions.items())

    def restore(self) -> None:
        """Undo the pass."""
        if self._metrics is not None:
            self._metrics.restore()
        for p, gradient in self._gradients.items():
            p.grad = gradient
        if self._items is not None:
            self._inputs.update(self._items)
        set_global_states(self._host_states)
        if self._device_state is not None:
            self._backend.set_rng_state(self._device_state)
