"""Codes gradients on their device: in float32, in bfloat16, or as vec/levels.go and vec/squares.go describe.

No decoder rounds, so every device decodes the same values.
"""

from __future__ import annotations

import math
from typing import Any

import torch

EXACT = 32
LEVELS = 8
SQUARES = 4
BLOCK = 128  # values
_HEAD = 2  # the bytes that precede the values of a block, in levels and in squares

_SHIFT = 4  # the low bits of a magnitude that a level lacks
_ROUNDING = 7
_SPAN = 127 << _SHIFT  # from a block's base to its largest magnitude
_MAGNITUDE = 0x7FFF
_INFINITY = 0x7F80

_TOP_SQUARE = 49
_MIN_UNIT = 2.0**-124


def size_of(values: int, bits: int) -> int:
    """Return the bytes of some whole blocks."""
    return values * bits // 8 + (values // BLOCK * _HEAD if bits <= LEVELS else 0)


def type_of(bits: int) -> Any:
    """Return the type of the values that encode takes and decode returns."""
    return torch.float32 if bits in (EXACT, SQUARES) else torch.bfloat16


def encode(values: Any, bits: int) -> Any:
    """Return the bytes of some whole blocks, in int8. It may change the values."""
    if bits > LEVELS:
        return values.view(torch.int8)
    blocks = values.view(-1, BLOCK)
    heads, bodies = _encode_levels(blocks) if bits == LEVELS else _encode_squares(blocks)
    return torch.cat([heads.view(torch.int8), bodies], 1).view(-1)


def decode(data: Any, bits: int) -> Any:
    """Return the values of a result of encode."""
    if bits > LEVELS:
        return data.view(type_of(bits))
    heads, bodies = _split(data, bits)
    return (_decode_levels(heads, bodies) if bits == LEVELS else _decode_squares(heads, bodies)).view(-1)


def is_finite(data: Any, bits: int) -> bool:
    """Report whether all values in a result of encode are."""
    if bits > LEVELS:
        values = decode(data, bits)
        return math.isfinite(values.sum()) or bool(values.isfinite().all())  # the quicker sum may overflow
    heads, _ = _split(data, bits)
    if bits == LEVELS:
        return int(heads.max()) + _SPAN < _INFINITY
    return math.isfinite(_TOP_SQUARE * heads.view(torch.bfloat16).float().max())


def _split(data: Any, bits: int) -> tuple[Any, Any]:
    blocks = data.view(-1, size_of(BLOCK, bits))
    return blocks.view(torch.int16)[:, :1], blocks[:, _HEAD:]


def _encode_levels(blocks: Any) -> tuple[Any, Any]:
    words = blocks.view(torch.int16)
    levels = words & _MAGNITUDE
    bases = levels.amax(1, keepdim=True).sub_(_SPAN).clamp_(min=0)
    levels -= bases - _ROUNDING
    levels >>= _SHIFT
    return bases, levels.clamp_(min=0).mul_(words.clamp_(-1, 1)).to(torch.int8)


def _decode_levels(bases: Any, bodies: Any) -> Any:
    levels = bodies.to(torch.int16)
    sizes = levels.abs()
    words = bases.add(sizes, alpha=1 << _SHIFT)
    words *= sizes.clamp_(max=1)
    words |= levels.bitwise_and_(~_MAGNITUDE)
    return words.view(torch.bfloat16)


def _encode_squares(blocks: Any) -> tuple[Any, Any]:
    sizes = blocks.abs()
    units = sizes.amax(1, keepdim=True).div_(_TOP_SQUARE).clamp_(min=_MIN_UNIT).bfloat16()
    roots = sizes.div_(units.float()).sqrt_().round_().mul_(blocks.sign_()).to(torch.int8)
    low, high = roots.chunk(2, 1)
    return units, (low & 0xF).add_(high, alpha=16)


def _decode_squares(units: Any, bodies: Any) -> Any:
    roots = torch.cat([(bodies * 16) >> 4, bodies >> 4], 1)
    return roots.mul_(roots.abs()).float().mul_(units.view(torch.bfloat16).float())
