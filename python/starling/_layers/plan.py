"""Decides which layers of the models on one device are absent."""

from __future__ import annotations

import math
import os
import zlib
from contextlib import suppress
from pathlib import Path

import torch

from .._refusal import refuse
from . import budget, store
from .stack import Block, Stack
from .store import size_text

# A model stays whole if it takes at most this share of the free memory. A step that then runs out of memory is
# repeated with fewer layers, except on the CPU, where the system would kill the process.
WHOLE_SHARE = 7 / 8
# Otherwise the weights get this share. The rest is for activations, the adapter and its optimizer.
WEIGHT_SHARE = 0.6
# After running out of memory, a peer keeps this share of its resident layers.
SHRINK = 3 / 4


class Plan:
    """The sizes of some models, in bytes. Earlier models give up their layers first."""

    def __init__(self, stacks: list[Stack], device: torch.device) -> None:
        self.device = device
        self.blocks = [block for stack in stacks for block in stack.in_order_of_eviction()]
        self._stacks = stacks
        self._sizes = [block.size for block in self.blocks]
        fixed = sum(stack.fixed for stack in stacks)
        self.whole = fixed + sum(self._sizes)
        self.least = min(fixed + 2 * max(self._sizes, default=0), self.whole)  # the window has two layers
        self.resident = sum(size for block, size in zip(self.blocks, self._sizes) if not block.is_absent)

    def absent_under(self, limit: float) -> list[Block]:
        """Return the fewest layers without which the weights stay within a limit of at least self.least."""
        if self.whole <= limit:
            return []
        count, kept = 0, sum(self._sizes)
        while kept and self.least + kept > limit:
            kept -= self._sizes[count]
            count += 1
        return self.blocks[:count]

    def limit(self, held: int) -> float:
        """Return the bytes that the weights may take, or end the script. held are those on the device already."""
        limit = budget.given() or self._automatic(held)
        if limit < self.least:
            refuse(self.shortage(limit))
        return max(min(limit, noted_limit(self.device)), self.least)

    def shrunk(self) -> float:
        """Return the limit after running out of memory."""
        return self.least + SHRINK * self.resident

    def _automatic(self, held: int) -> float:
        if (memory := budget.of(self.device)) is None:
            return math.inf
        available = memory.free + held
        own = min(available, memory.total / budget.users(self.device))
        is_host = self.device.type == "cpu"
        if self.whole <= own * (WEIGHT_SHARE if is_host else WHOLE_SHARE):
            return math.inf
        if self.least > available and not is_host:  # a host may swap, or hold the model only on its way to a GPU
            return available
        return max(own * WEIGHT_SHARE, self.least)

    def shortage(self, limit: float) -> str:
        """Explain that a limit is below self.least."""
        has = f"--memory is {size_text(limit)}" if budget.given() else f"{self.device} has {size_text(limit)} free"
        remedy = f"give this peer at least {size_text(self.least)}, and more for activations"
        if budget.given():
            remedy = f"give this peer --memory {size_text(self.least)} or more"
        if whole := next((stack for stack in reversed(self._stacks) if stack.obstacle), None):
            return f"{has}, but all weights of {whole.name} must stay in memory, because {whole.obstacle}: {remedy}"
        return f"{has}, which is less than two layers and the weights outside the layers: {remedy}"


def _note(device: torch.device) -> Path:
    """Return the file in which a process that has run out of memory leaves a limit for the next one."""
    command_and_peer = map(os.environ.get, ("STARLING_ATTACH", "STARLING_COPY", "STARLING_GPU"))
    words = [device.type, *command_and_peer]
    return store.folder() / f"limit-{zlib.crc32(repr(words).encode()):08x}"


def noted_limit(device: torch.device) -> float:
    """Return the limit that an earlier process has left."""
    with suppress(OSError, ValueError):
        return float(_note(device).read_text())
    return math.inf


def note_limit(device: torch.device, limit: float) -> None:
    """Leave a limit for the next process."""
    _note(device).parent.mkdir(parents=True, exist_ok=True)
    _note(device).write_text(f"{limit:.0f}\n")
