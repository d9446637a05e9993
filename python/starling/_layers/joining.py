"""What happens to absent layers when their module joins a mesh."""

from __future__ import annotations

import time
from collections.abc import Collection

import torch
from torch import nn

from .._refusal import refuse
from . import budget, check, parameters, residency
from .absent import Absent
from .stack import Stack
from .store import size_text
from .window import window

TRAINING_COPIES = 4  # of a trained weight: itself, its gradient, and two in Adam


def prepare(module: nn.Module) -> None:
    """Bring back the absent weights that a module trains, before it joins a mesh."""
    for stack in residency.within(module):
        slots = [slot for block in stack.blocks for slot in block.movable if slot.parameter.requires_grad]
        for slot in slots:
            slot.must_stay = True
        if any(slot.is_absent for slot in slots):
            _make_room_to_train(stack, sum(slot.size for slot in slots))
            for slot in slots:
                slot.restore()
    for name, p in module.named_parameters():
        if isinstance(p, Absent) and p.requires_grad:
            refuse(f'"{name}" is trained, but it is not on its device: freeze it, or give more memory')


def _make_room_to_train(stack: Stack, trained: int) -> None:
    plan = residency.plan_of(stack.device)
    available = residency.available(stack.device)
    if plan.least + trained > available:  # with their gradients
        refuse(
            f"{stack.name} does not fit in {size_text(available)}, and only frozen layers can be read when they are "
            f"needed: add an adapter such as LoRA, or give this peer about "
            f"{size_text(plan.least + (TRAINING_COPIES - 1) * trained)} to train them"
        )
    residency.evict(plan, plan.limit(residency.held(stack.device)))


def join(module: nn.Module, base: Collection[torch.Tensor]) -> Meter | None:
    """Apply --memory to a module that joins, and check a layer. Only its base may leave the device from now on."""
    stacks = list(residency.within(module))
    movable = set(map(id, base))
    for slot in (slot for stack in stacks for block in stack.blocks for slot in block.slots):
        slot.must_stay = id(slot.parameter) not in movable
    if limit := budget.given():
        for device in {stack.device for stack in stacks}:  # the script may have widened some weights since
            plan = residency.plan_of(device)
            residency.evict(plan, plan.limit(0))
        _check_limit(module, limit)
    for stack in stacks:
        check.compare([block for block in stack.blocks if block.is_absent])
    return Meter(stacks) if stacks else None


def _check_limit(module: nn.Module, limit: int) -> None:
    frozen = sum(parameters.size(p) for p in module.parameters() if not p.requires_grad and not isinstance(p, Absent))
    if frozen > limit:
        refuse(
            f"--memory is {size_text(limit)}, but no layers were found that can leave the device, which needs "
            f"from_pretrained of transformers 5.1 or later: give this peer --memory {size_text(frozen)} or more"
        )


class Meter:
    """The figures of a module, whose names internal/layers has too."""

    def __init__(self, stacks: list[Stack]) -> None:
        self._blocks = [block for stack in stacks for block in stack.blocks]
        self._device = stacks[0].device
        self._began = time.perf_counter_ns()
        self._read_before = window.reading

    def figures(self) -> dict[str, float]:
        """Return nothing if the peer has no limit, and keeps all layers."""
        if not (budget.given() or residency.is_limited()):
            return {}
        return {
            "memory/layers": len(self._blocks),
            "memory/resident_layers": sum(not block.is_absent for block in self._blocks),
            "memory/peak_bytes": budget.peak(self._device),
            "memory/reading_ratio": (window.reading - self._read_before) / (time.perf_counter_ns() - self._began),
        }
