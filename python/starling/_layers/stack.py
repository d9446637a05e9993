"""Lists the layers of a model, and the weights that stay on the device in any case."""

from __future__ import annotations

import weakref
from collections.abc import Iterator
from functools import partial
from typing import Any

import torch
from torch import nn

from . import absent, budget, parameters
from .absent import Absent
from .window import Layer


class Slot:
    """The place of a parameter. peft wraps the module that owns it, but keeps that module."""

    def __init__(self, name: str, owner: nn.Module) -> None:
        self.name = name  # when the model was loaded
        self.owner = weakref.ref(owner)
        self.must_stay = False  # it is trained, or the agent has its values
        self._key = name.rpartition(".")[2]

    @property
    def parameter(self) -> Any:
        """The parameter, or None if the script has removed it."""
        owner = self.owner()
        return None if owner is None else owner._parameters.get(self._key)

    @property
    def size(self) -> int:
        return 0 if self.parameter is None else parameters.size(self.parameter)

    @property
    def is_absent(self) -> bool:
        return isinstance(self.parameter, Absent)

    def restore(self) -> None:
        """Bring the parameter to its device."""
        if self.is_absent and (owner := self.owner()) is not None:
            parameters.convert(owner, self.parameter, absent.resident)


class Block(Layer):
    """A layer and its matrices. Its vectors are small, and some adapters train them, so they stay."""

    def __init__(self, module: nn.Module, slots: list[Slot]) -> None:
        super().__init__(module)
        self.slots = slots

    @property
    def movable(self) -> list[Slot]:
        return [slot for slot in self.slots if not slot.must_stay and slot.parameter is not None]

    @property
    def size(self) -> int:
        """The bytes that leave the device with the layer."""
        return sum(slot.size for slot in self.movable)

    @property
    def is_absent(self) -> bool:
        return any(slot.is_absent for slot in self.slots)

    def evict(self, device: torch.device) -> None:
        """Take the layer off a device, or keep it from following its model there."""
        has_own_memory = device.type not in ("cpu", "mps")
        for slot in self.movable:
            if slot.is_absent or (owner := slot.owner()) is None or not parameters.is_supported(slot.parameter):
                continue
            may_hold = has_own_memory and (slot.parameter.is_cpu or budget.host_has_room(slot.size))
            parameters.convert(
                owner, slot.parameter, partial(parameters.held if may_hold else parameters.spilled, self)
            )


class Stack:
    """The weights of one model, as transformers has built it."""

    def __init__(self, model: Any, device: torch.device, obstacle: str = "") -> None:
        self.name = type(model).__name__
        self.device = device
        tied = getattr(model, "all_tied_weights_keys", None) or {}
        slots = {slot.name: slot for slot in _slots(model) if slot.name not in tied}
        self.blocks: list[Block] = []
        for prefix, layer in () if obstacle else _layers(model, ""):
            names = [prefix + name for name, p in layer.named_parameters() if _is_matrix(p)]
            if own := [slots.pop(name) for name in names if name in slots and name not in tied.values()]:
                self.blocks.append(Block(layer, own))
        self.others = list(slots.values())
        self.obstacle = obstacle or ("" if self.blocks else "it has no list of layers")  # why all weights must stay

    @property
    def fixed(self) -> int:
        """The bytes that stay in any case."""
        staying = (slot for block in self.blocks for slot in block.slots if slot.must_stay)
        return sum(slot.size for slot in (*self.others, *staying))

    def in_order_of_eviction(self) -> list[Block]:
        """Return the layers so that the first n are spread evenly. A resident one then hides the next read."""
        order = sorted(range(len(self.blocks)), key=lambda i: f"{i:032b}"[::-1])
        return [self.blocks[i] for i in order if self.blocks[i].movable]


def _is_matrix(p: torch.Tensor) -> bool:
    return p.dim() > 1 and p.numel() > 0 and parameters.is_supported(p)


def _slots(model: nn.Module) -> Iterator[Slot]:
    for name, _ in model.named_parameters():
        yield Slot(name, model.get_submodule(name.rpartition(".")[0]))


def _layers(module: nn.Module, prefix: str) -> Iterator[tuple[str, nn.Module]]:
    """Yield the members of the outermost lists, with the prefixes of their parameters."""
    for name, child in module.named_children():
        if isinstance(module, nn.ModuleList):
            yield f"{prefix}{name}.", child
        else:
            yield from _layers(child, f"{prefix}{name}.")
