"""Codes the gradients that a stage returns for the adapter of one layer.

With 8 bits, each block has a unit, and its values are whole multiples of that. This takes half the time of the sums'
code, for which the agent has kernels.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import torch

from .._summing import codes
from .calls import Gradients
from .messages import Invalid, require_finite

BITS = codes.LEVELS, 16, codes.EXACT
_TOP = 127  # multiple
_MIN_UNIT = 2.0**-124


class Packed:
    """The code of some gradients, on the host."""

    def __init__(self, data: list[torch.Tensor], used: list[Any]) -> None:
        self.data = data
        self.used = used  # by parameter: it has a gradient

    @classmethod
    def of(cls, gradients: Gradients, bits: int) -> Packed:
        """Code them."""
        used = [each is not None for each in gradients]
        if not (parts := [each.to_dense().flatten() for each in gradients if each is not None]):
            return cls([], used)
        padding = parts[0].new_zeros(-sum(map(len, parts)) % codes.BLOCK)
        blocks = torch.cat([*parts, padding]).view(-1, codes.BLOCK)
        if bits > codes.LEVELS:
            return cls([blocks.to("cpu", codes.type_of(bits))], used)
        blocks = blocks.float()
        units = torch.maximum(blocks.amax(1, True), -blocks.amin(1, True)).div_(_TOP).clamp_(min=_MIN_UNIT)
        return cls([blocks.div_(units).round_().to(torch.int8).cpu(), units.cpu()], used)

    def check(self, parameters: Sequence[torch.Tensor], bits: int) -> None:
        """Raise Invalid unless it has finite gradients of some parameters."""
        count = -(-sum(p.numel() for p, is_used in zip(parameters, self.used) if is_used) // codes.BLOCK)
        forms = [(torch.int8, (count, codes.BLOCK)), (torch.float32, (count, 1))]
        if bits > codes.LEVELS:
            forms = [(codes.type_of(bits), (count, codes.BLOCK))]
        if len(self.used) != len(parameters) or [(t.dtype, t.shape) for t in self.data] != (forms if count else []):
            raise Invalid("the gradients do not fit the adapter")
        if count:
            require_finite(self.data[0] if bits > codes.LEVELS else self.data[1] * (_TOP + 1))

    def unpack(self, parameters: Sequence[torch.Tensor]) -> Gradients:
        """Return the gradients on the device of their parameters."""
        if not (likes := [p for p, is_used in zip(parameters, self.used) if is_used]):
            return [None] * len(self.used)
        values, *units = (t.to(likes[0].device) for t in self.data)
        if units:
            values = values.float().mul_(units[0])
        sizes = [p.numel() for p in likes]
        parts = (part.view(p.shape).to(p.dtype) for part, p in zip(values.view(-1)[: sum(sizes)].split(sizes), likes))
        return [next(parts) if is_used else None for is_used in self.used]
