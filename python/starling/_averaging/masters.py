"""Makes the master weights of DeepSpeed follow the model.

After each of DeepSpeed's steps, the parameters are the rounded masters. Any other difference between the two is a
change from outside, so following needs no copy of the parameters and no work in a step without an exchange.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Collection
from typing import Any

import torch

from .._agent import zero
from .._devices.host import fetch
from ..link import Refused

Pairs = list[tuple[Any, Any]]  # flat parameters and their masters

CHUNK = 1 << 24  # elements that follow at a time, which bounds the temporary tensors


def is_partitioned(parameter: Any) -> bool:
    """Report whether DeepSpeed's ZeRO 1 or 2 has made a parameter a view of its flat vector."""
    return hasattr(parameter, "_hp_mapping")


class Masters:
    """The optimizers of DeepSpeed that train one model."""

    def __init__(self, parameters: Collection[Any]) -> None:
        self._parameters = parameters
        self._joined_partitioned = any(map(is_partitioned, parameters))
        self._pairs: dict[str, Callable[[], Pairs]] = {}

    def add(self, name: str, optimizer: Any) -> None:
        """Follow an optimizer from now on, or refuse it."""
        kind = type(optimizer).__name__
        if kind in zero.PARTITIONED:
            if not self._joined_partitioned:
                raise _out_of_order()
            self._pairs[name] = zero.MasterPartition(optimizer).pairs
        elif kind in ("FP16_Optimizer", "FP16_UnfusedOptimizer"):
            self._pairs[name] = functools.partial(_unpartitioned, optimizer)
        else:
            raise Refused(
                "model",
                f"starling cannot update the master weights of DeepSpeed's {kind}, which would undo averaging: use "
                "ZeRO stage 0, 1 or 2, without zenflow",
            )

    def check(self) -> None:
        """Refuse a model whose masters are unknown."""
        if not self._pairs and any(map(is_partitioned, self._parameters)):
            raise _out_of_order()

    def follow(self, names: Collection[str] | None = None) -> None:
        """Update the masters of the named optimizers, or of all. It waits once if they are on the host."""
        pairs = [pair for name, find in self._pairs.items() if names is None or name in names for pair in find()]
        for own, master in pairs:
            if own.device == master.device:
                _follow(own, master)
        offloaded = [(own, master) for own, master in pairs if own.device != master.device]
        for own, (_, master) in zip(fetch([own for own, _ in offloaded]), offloaded):
            _follow(own.to(master.device), master)


def _unpartitioned(optimizer: Any) -> Pairs:
    pairs: Pairs = []
    for i, group in enumerate(optimizer.fp16_groups):
        if hasattr(optimizer, "fp32_groups"):
            masters = optimizer.fp32_groups[i]
        else:
            masters = optimizer.fp32_groups_flat[i].data.split([p.numel() for p in group])
        pairs += [(p.data, master.data.view(p.shape)) for p, master in zip(group, masters)]
    return pairs


def _follow(parameter: Any, master: Any) -> None:
    """Give a master the parameter's value, plus the small updates that rounding has kept from the parameter so far."""
    if parameter.dtype == master.dtype:
        master.copy_(parameter)
        return
    parts = zip(parameter.split(CHUNK), master.split(CHUNK)) if master.dim() == 1 else [(parameter, master)]
    for own, exact in parts:
        wide = own.to(exact.dtype)
        moved = (exact - exact.to(own.dtype)).add_(wide)
        # A remainder is dropped if it is too large for the new value, or not finite.
        exact.copy_(torch.where(moved.to(own.dtype) == own, moved, wide))


def _out_of_order() -> Refused:
    return Refused(
        "model",
        "DeepSpeed keeps master weights of this model, which would undo averaging: after deepspeed.initialize or "
        "Accelerator.prepare, call mesh = starling.session(model) and mesh.state.add(optimizer=optimizer) with the "
        "optimizer that it returns, and then mesh.step() after each step",
    )
