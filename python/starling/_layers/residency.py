"""Keeps the models of this process within the memory of their devices, when they are loaded and when they move."""

from __future__ import annotations

import math
import sys
import weakref
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import torch
from torch import nn

from . import budget, parameters, store
from .absent import Absent
from .plan import Plan
from .stack import Block, Stack
from .window import window

_stacks: weakref.WeakKeyDictionary[nn.Module, Stack] = weakref.WeakKeyDictionary()


def stacks() -> list[Stack]:
    """Return the weights of the models that still exist, in the order of their loading."""
    return list(_stacks.values())


def plan_of(device: torch.device, *new: Stack) -> Plan:
    """Return the plan for the models on a device, and for those that come to it."""
    return Plan([*(stack for stack in stacks() if stack.device == device and stack not in new), *new], device)


def held(device: torch.device) -> int:
    """Return the bytes of weights that are on a device."""
    there = [stack for stack in stacks() if stack.device == device]
    resident = (block.size for stack in there for block in stack.blocks if not block.is_absent)
    return sum(stack.fixed for stack in there) + sum(resident)


def available(device: torch.device) -> float:
    """Return the bytes that weights could take at most."""
    memory = budget.of(device)
    return budget.given() or (memory.free + held(device) if memory else math.inf)


def absent_with(stack: Stack, device: torch.device) -> list[Block]:
    """Return the layers of all models that must be absent if one comes to a device."""
    return _absent_in(plan_of(device, stack), stack)


def _absent_in(plan: Plan, stack: Stack) -> list[Block]:
    store.Failures.whole = max(store.Failures.whole, plan.whole)
    if not stack.obstacle or budget.given():
        return plan.absent_under(plan.limit(held(plan.device)))
    if plan.least > (room := available(plan.device)):  # it still gets its chance, as without Starling
        print(f"starling: {plan.shortage(room)}", file=sys.stderr)
    return []


def admit(model: nn.Module, stack: Stack) -> list[Block]:
    """Make room for a model that is about to be loaded. Return its layers that must be absent."""
    plan = plan_of(stack.device, stack)
    blocks = _absent_in(plan, stack)
    for block in blocks:
        if block not in stack.blocks:
            block.evict(stack.device)
    if stack.device.type == "cpu":
        budget.spare_heap(plan.whole)
    _stacks[model] = stack
    parameters.watch_replacements(_release_replaced)
    return [block for block in blocks if block in stack.blocks]


def _release_replaced(owner: nn.Module, name: str, p: torch.Tensor) -> None:
    """Move a quantised weight to a file when peft replaces it by a merged one, if the device lacks room for all twice.

    The mesh still refers to the old one, which would otherwise be freed.
    """
    old: Any = owner._parameters.get(name)
    if not parameters.is_packed(old) or old is p or old.is_meta or isinstance(old, Absent):
        return
    if (memory := budget.of(old.device)) is not None and memory.free < held(old.device):
        parameters.convert(owner, old, partial(parameters.spilled, None))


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


def within(module: nn.Module) -> Iterator[Stack]:
    """Yield the weights of the models in a module."""
    return (_stacks[each] for each in module.modules() if each in _stacks) if _stacks else iter(())


def evict(plan: Plan, limit: float) -> None:
    """Take layers off a device until its weights are within a limit."""
    for block in plan.absent_under(limit):
        block.evict(plan.device)


def is_limited() -> bool:
    """Report whether a layer is absent."""
    return any(block.is_absent for stack in stacks() for block in stack.blocks)


def has_layers() -> bool:
    """Report whether any model has layers that could leave its device."""
    return any(stack.blocks for stack in stacks())
