"""Exchanges resident layers for absent ones, so that a peer holds the range that its pipeline needs."""

from __future__ import annotations

import torch

from . import budget
from .stack import Block
from .window import window


class Room:
    """The memory of the resident layers in one list. It grows no larger than they were."""

    def __init__(self, blocks: list[Block], device: torch.device) -> None:
        self.largest = max(block.size for block in blocks)  # bytes
        self._blocks = blocks
        self._device = device
        self._kept: list[Block] | None = None  # after the last exchange
        self._home: list[Block] = []  # those that the peer would keep by itself
        self._range = range(0)

    def count(self) -> int:
        """Return how many layers fit, whichever they are."""
        resident = [block for block in self._blocks if not block.is_absent]
        if resident != self._kept:  # the peer has run out of memory since
            self._home = self._kept = resident
            self._range = range(0)
        return sum(block.size for block in self._home) // self.largest

    def keep(self, wanted: range) -> None:
        """Hold some layers, and use the remaining room as the peer would by itself."""
        if wanted == self._range or len(wanted) > (count := self.count()):
            return
        own = self._blocks[wanted.start : wanted.stop]
        kept = [*own, *(block for block in self._home if block not in own)][:count] if own else self._home
        window.clear()
        try:
            for block in self._blocks:
                if block not in kept:
                    block.evict(self._device)
            for slot in (slot for block in kept for slot in block.slots):
                slot.restore()
            self._range = wanted
        finally:
            self._kept = [block for block in self._blocks if not block.is_absent]
            budget.trim_heap()
