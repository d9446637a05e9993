"""Keeps the models of this process within the memory of their devices, from their loading to the end."""

from __future__ import annotations

import atexit
import functools
import math
import re
import sys
import time
import weakref
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress

import torch
from torch import nn

from .._refusal import refuse
from . import budget, check, parameters
from .absent import Absent
from .copies import HOST
from .plan import Plan, note_limit
from .stack import Block, Stack
from .store import size_text
from .window import window

TRAINING_COPIES = 4  # of a trained weight: itself, its gradient, and two in Adam
SHORTAGE = re.compile("out of memory|(can't|Cannot) allocate memory")

_stacks: weakref.WeakKeyDictionary[nn.Module, Stack] = weakref.WeakKeyDictionary()


def _plan(device: torch.device, *new: Stack) -> Plan:
    return Plan([*(stack for stack in _stacks.values() if stack.device == device and stack not in new), *new], device)


def _held(device: torch.device) -> int:
    """Return the bytes of weights that are on a device."""
    stacks = [stack for stack in _stacks.values() if stack.device == device]
    resident = (block.size for stack in stacks for block in stack.blocks if not block.is_absent)
    return sum(stack.fixed for stack in stacks) + sum(resident)


def _available(device: torch.device) -> float:
    """Return the bytes that weights could take at most."""
    memory = budget.of(device)
    return budget.given() or (memory.free + _held(device) if memory else math.inf)


def absent_with(stack: Stack, device: torch.device) -> list[Block]:
    """Return the layers of all models that must be absent if one comes to a device."""
    plan = _plan(device, stack)
    if not stack.obstacle or budget.given():
        return plan.absent_under(plan.limit(_held(device)))
    if plan.least > (available := _available(device)):  # it still gets its chance, as without Starling
        print(f"starling: {plan.shortage(available)}", file=sys.stderr)
    return []


def admit(model: nn.Module, stack: Stack) -> list[Block]:
    """Make room for a model that is about to be loaded. Return its layers that must be absent."""
    blocks = absent_with(stack, stack.device)
    for block in blocks:
        if block not in stack.blocks:
            block.evict(stack.device)
    _stacks[model] = stack
    _watch_exit()
    return [block for block in blocks if block in stack.blocks]


def move(model: nn.Module, device_of: Callable[[], torch.device], apply: Callable[[], object]) -> None:
    """Apply a conversion to a model. If that moves it, it takes along as many layers as fit."""
    stack = _stacks.get(model)
    if stack is None or (device := device_of()) == stack.device or device.type == "meta":
        apply()
        return
    window.clear()
    blocks = absent_with(stack, device)
    for block in blocks:
        block.evict(device)
    apply()
    stack.device = device
    for slot in (slot for block in stack.blocks if block not in blocks for slot in block.slots):
        slot.restore()


def prepare(module: nn.Module) -> None:
    """Bring back the absent weights that a module trains, before it joins a mesh."""
    for stack in _within(module):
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
    plan = _plan(stack.device)
    available = _available(stack.device)
    if plan.least + trained > available:  # with their gradients
        refuse(
            f"{stack.name} does not fit in {size_text(available)}, and only frozen layers can be read when they are "
            f"needed: add an adapter such as LoRA, or give this peer about "
            f"{size_text(plan.least + (TRAINING_COPIES - 1) * trained)} to train them"
        )
    _evict(plan, plan.limit(_held(stack.device)))


def join(module: nn.Module, base: Collection[torch.Tensor]) -> Meter | None:
    """Apply --memory to a module that joins, and check a layer. Only its base may leave the device from now on."""
    stacks = list(_within(module))
    movable = set(map(id, base))
    for slot in (slot for stack in stacks for block in stack.blocks for slot in block.slots):
        slot.must_stay = id(slot.parameter) not in movable
    if limit := budget.given():
        for plan in map(_plan, {stack.device for stack in stacks}):  # the script may have widened some weights
            _evict(plan, plan.limit(0))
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


def _within(module: nn.Module) -> Iterator[Stack]:
    return (_stacks[each] for each in module.modules() if each in _stacks) if _stacks else iter(())


def _evict(plan: Plan, limit: float) -> None:
    for block in plan.absent_under(limit):
        block.evict(plan.device)


def is_limited() -> bool:
    """Report whether a layer is absent."""
    return window.reading > 0


def has_layers() -> bool:
    """Report whether any model has layers that could leave its device."""
    return any(stack.blocks for stack in _stacks.values())


def is_shortage(error: BaseException | None) -> bool:
    """Report whether an error means that a device has run out of memory."""
    return isinstance(error, (RuntimeError, OSError)) and bool(SHORTAGE.search(str(error)))


def _shrinkable() -> Iterator[Plan]:
    """Yield the plans with resident layers that are frozen. The CPU counts only without an accelerator."""
    devices = {stack.device for stack in _stacks.values()}
    for plan in map(_plan, devices - {HOST} or devices):
        is_frozen = not any(slot.parameter.requires_grad for block in plan.blocks for slot in block.movable)
        if is_frozen and plan.resident and plan.least < plan.whole:
            yield plan


def shrink() -> bool:
    """Keep fewer layers, after running out of memory. Report whether any has left the device."""
    window.clear()
    for plan in _shrinkable():
        _evict(plan, min(plan.shrunk(), plan.whole - 1))
        after = _plan(plan.device)
        if after.resident < plan.resident:
            kept = sum(not block.is_absent for block in after.blocks)
            line = f"{plan.device} ran out of memory, so this peer keeps {kept} of {len(after.blocks)} layers"
            print(f"starling: {line}, and repeats the pass", file=sys.stderr)
            return True
    return False


@functools.cache
def _watch_exit() -> None:
    atexit.register(_note_shortage)


def _note_shortage() -> None:
    """Let the next process keep fewer layers, if this one ends because a pass could not be repeated."""
    for plan in _shrinkable() if is_shortage(getattr(sys, "last_value", None)) else ():
        with suppress(OSError):
            note_limit(plan.device, min(plan.least + plan.resident / 2, plan.whole - 1))
            line = "ran out of memory, so the next start of this command keeps fewer layers"  # the agent looks for it
            print(f"starling: {plan.device} {line}", file=sys.stderr)


class Meter:
    """The figures of a module, whose names internal/layers has too."""

    def __init__(self, stacks: list[Stack]) -> None:
        self._blocks = [block for stack in stacks for block in stack.blocks]
        self._device = stacks[0].device
        self._began = time.perf_counter_ns()
        self._read_before = window.reading

    def figures(self) -> dict[str, float]:
        """Return nothing if the peer has no limit, and keeps all layers."""
        if not (budget.given() or is_limited()):
            return {}
        return {
            "memory/layers": len(self._blocks),
            "memory/resident_layers": sum(not block.is_absent for block in self._blocks),
            "memory/peak_bytes": budget.peak(self._device),
            "memory/reading_ratio": (window.reading - self._read_before) / (time.perf_counter_ns() - self._began),
        }
