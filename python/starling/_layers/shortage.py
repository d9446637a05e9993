"""Keeps fewer layers after a device has run out of memory."""

from __future__ import annotations

import atexit
import functools
import re
import sys
from collections.abc import Iterator
from contextlib import suppress

from . import residency
from .copies import HOST
from .plan import Plan, note_limit
from .window import window

SHORTAGE = re.compile("out of memory|(can't|Cannot) allocate memory")


def is_shortage(error: BaseException | None) -> bool:
    """Report whether an error means that a device has run out of memory."""
    return isinstance(error, (RuntimeError, OSError)) and bool(SHORTAGE.search(str(error)))


def _shrinkable() -> Iterator[Plan]:
    """Yield the plans with resident layers that are frozen. The CPU counts only without an accelerator."""
    devices = {stack.device for stack in residency.stacks()}
    for plan in map(residency.plan_of, devices - {HOST} or devices):
        is_frozen = not any(slot.parameter.requires_grad for block in plan.blocks for slot in block.movable)
        if is_frozen and plan.resident and plan.least < plan.whole:
            yield plan


def shrink() -> bool:
    """Keep fewer layers, after running out of memory. Report whether any has left the device."""
    window.clear()
    for plan in _shrinkable():
        residency.evict(plan, min(plan.shrunk(), plan.whole - 1))
        after = residency.plan_of(plan.device)
        if after.resident < plan.resident:
            kept = sum(not block.is_absent for block in after.blocks)
            line = f"{plan.device} ran out of memory, so this peer keeps {kept} of {len(after.blocks)} layers"
            print(f"starling: {line}, and repeats the pass", file=sys.stderr)
            return True
    return False


@functools.cache
def watch_exit() -> None:
    """Prepare for a shortage that ends the script."""
    atexit.register(_note_shortage)


def _note_shortage() -> None:
    """Let the next process keep fewer layers, if this one ends because a pass could not be repeated."""
    for plan in _shrinkable() if is_shortage(getattr(sys, "last_value", None)) else ():
        with suppress(OSError):
            note_limit(plan.device, min(plan.least + plan.resident / 2, plan.whole - 1))
            line = "ran out of memory, so the next start of this command keeps fewer layers"  # the agent looks for it
            print(f"starling: {plan.device} {line}", file=sys.stderr)
