"""Codes gradients on their device. vec/levels.go describes the format with 8 or 4 bits.

All operations are on the bits of bfloat16 values, as integers, so every device decodes the same values.
"""

from __future__ import annotations

import math
from typing import Any

import torch

EXACT = 32
BLOCK = 128  # values
_SHIFTS = {8: 4, 4: 6}  # the low bits of a magnitude that a level lacks
_MAGNITUDE = 0x7FFF
_INFINITY = 0x7F80


def size_of(values: int, bits: int) -> int:
    """Return the bytes of some whole blocks."""
    return values * bits // 8 + (2 * values // BLOCK if bits in _SHIFTS else 0)


def type_of(bits: int) -> Any:
    """Return the type of the values that encode takes and decode returns."""
    return torch.float32 if bits == EXACT else torch.bfloat16


def encode(values: Any, bits: int) -> Any:
    """Return the bytes of some whole blocks, in int8."""
    if bits not in _SHIFTS:
        return values.view(torch.int8)
    shift = _SHIFTS[bits]
    words = values.view(torch.int16).view(-1, BLOCK)
    levels = words & _MAGNITUDE
    base = levels.amax(1, keepdim=True).sub_(_span(bits)).clamp_(min=0)
    levels -= base - (7 << shift - 4)
    levels >>= shift
    levels = levels.clamp_(min=0).mul_(words.clamp(-1, 1)).to(torch.int8)
    if bits == 4:
        low, high = levels.chunk(2, 1)
        levels = (low & 0xF).add_(high, alpha=16)
    return torch.cat([base.view(torch.int8), levels], 1).view(-1)


def decode(data: Any, bits: int) -> Any:
    """Return the values of a result of encode."""
    if bits not in _SHIFTS:
        return data.view(type_of(bits))
    blocks = data.view(-1, size_of(BLOCK, bits))
    base = blocks.view(torch.int16)[:, :1]
    levels = blocks[:, 2:].to(torch.int16)
    if bits == 4:
        levels = torch.cat([(levels * 4096) >> 12, levels >> 4], 1)
    sizes = levels.abs()
    words = base.add(sizes, alpha=1 << _SHIFTS[bits]).mul_(sizes.clamp_(max=1))
    words |= levels.bitwise_and_(~_MAGNITUDE)
    return words.view(torch.bfloat16).view(-1)


def is_finite(data: Any, bits: int) -> bool:
    """Report whether all values in a result of encode are."""
    if bits in _SHIFTS:
        base = int(data.view(torch.int16)[:: size_of(BLOCK, bits) // 2].max())
        return base + _span(bits) < _INFINITY
    values = decode(data, bits)
    return math.isfinite(values.sum()) or bool(values.isfinite().all())  # the quicker sum may overflow


def _span(bits: int) -> int:
    """Return the distance from a block's base to its largest magnitude."""
    return ((1 << bits - 1) - 1) << _SHIFTS[bits]


class Feedback:
    """Codes a sequence of gradients, and adds what 4 bits have left out of each to the next."""

    def __init__(self) -> None:
        self._remainder: Any = None

    def encode(self, values: Any, bits: int) -> Any:
        """Like the function, but it may keep and change the values."""
        remainder, self._remainder = self._remainder, None
        if bits > 4:
            return encode(values, bits)
        data = encode(values if remainder is None else values.add_(remainder), bits)
        if is_finite(data, bits):
            self._remainder = values.sub_(decode(data, bits))
        return data
