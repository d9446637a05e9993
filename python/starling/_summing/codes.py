"""Codes gradients on their device, in float32, bfloat16, or the levels of 8 bits that vec/levels.go describes.

Levels are computed from the bits of bfloat16 values, as integers, so every device decodes the same values.
"""

from __future__ import annotations

import math
from typing import Any

import torch

EXACT = 32
LEVELS = 8
BLOCK = 128  # values
_BLOCK_BYTES = 2 + BLOCK
_SHIFT = 4  # the low bits of a magnitude that a level lacks
_ROUNDING = 7
_SPAN = 127 << _SHIFT  # from a block's base to its largest magnitude
_MAGNITUDE = 0x7FFF
_INFINITY = 0x7F80


def size_of(values: int, bits: int) -> int:
    """Return the bytes of some whole blocks."""
    return values // BLOCK * _BLOCK_BYTES if bits == LEVELS else values * bits // 8


def type_of(bits: int) -> Any:
    """Return the type of the values that encode takes and decode returns."""
    return torch.float32 if bits == EXACT else torch.bfloat16


def encode(values: Any, bits: int) -> Any:
    """Return the bytes of some whole blocks, in int8."""
    if bits != LEVELS:
        return values.view(torch.int8)
    words = values.view(torch.int16).view(-1, BLOCK)
    levels = words & _MAGNITUDE
    base = levels.amax(1, keepdim=True).sub_(_SPAN).clamp_(min=0)
    levels -= base - _ROUNDING
    levels >>= _SHIFT
    levels = levels.clamp_(min=0).mul_(words.clamp(-1, 1)).to(torch.int8)
    return torch.cat([base.view(torch.int8), levels], 1).view(-1)


def decode(data: Any, bits: int) -> Any:
    """Return the values of a result of encode."""
    if bits != LEVELS:
        return data.view(type_of(bits))
    levels = data.view(-1, _BLOCK_BYTES)[:, -BLOCK:].to(torch.int16)
    sizes = levels.abs()
    words = _bases(data).add(sizes, alpha=1 << _SHIFT)
    words *= sizes.clamp_(max=1)
    words |= levels.bitwise_and_(~_MAGNITUDE)
    return words.view(torch.bfloat16).view(-1)


def is_finite(data: Any, bits: int) -> bool:
    """Report whether all values in a result of encode are."""
    if bits == LEVELS:
        return int(_bases(data).max()) + _SPAN < _INFINITY
    values = decode(data, bits)
    return math.isfinite(values.sum()) or bool(values.isfinite().all())  # the quicker sum may overflow


def _bases(data: Any) -> Any:
    return data.view(-1, _BLOCK_BYTES).view(torch.int16)[:, :1]
