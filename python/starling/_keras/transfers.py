"""Moves spans of Keras variables between their device and the host, with one wait for all of them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import numpy as np

from .._agent.spans import Span, pairs, views

Parts = Sequence[tuple[Any, Span, Any]]  # a variable, a span of it, and a flat NumPy array for its elements


class Jax:
    """JAX arrays are immutable, so a write assigns a new one."""

    def read(self, parts: Parts) -> None:
        """Fill the arrays."""
        import jax

        from ..tree import read_range

        values = [v.value if _is_whole(v, span) else read_range(v.value, span) for v, span, _ in parts]
        for (_, _, array), value in zip(parts, jax.device_get(values)):
            array[...] = value.reshape(-1)

    def write(self, parts: Parts) -> None:
        """Change the variables."""
        import jax

        from ..tree import write_range

        # JAX may read an argument after its memory has been reused.
        arrays = [array.reshape(v.shape if _is_whole(v, span) else -1).copy() for v, span, array in parts]
        for (v, span, _), values in zip(parts, jax.device_put(arrays)):
            v.assign(values if _is_whole(v, span) else write_range(v.value, span, values))


class Torch:
    """The spans travel as one tensor of bytes."""

    def read(self, parts: Parts) -> None:
        """Fill the arrays."""
        import torch

        pieces = [view for v, span, _ in parts for view in views(v.value.detach(), span.start, span.stop)]
        flat = torch.cat([piece.contiguous().view(-1).view(torch.uint8) for piece in pieces]).cpu().numpy()
        for (_, _, array), data in zip(parts, np.split(flat, np.cumsum([array.nbytes for _, _, array in parts]))):
            array.view(np.uint8)[...] = data

    def write(self, parts: Parts) -> None:
        """Change the variables."""
        import torch

        parts = sorted(parts, key=lambda part: -int(part[2].itemsize))  # which aligns each to its type
        flat = torch.from_numpy(np.concatenate([array.view(np.uint8) for _, _, array in parts]))
        at, flat = 0, flat.to(parts[0][0].value.device)
        for v, span, array in parts:
            for view, values in pairs(v.value.detach(), span, flat[at : at + array.nbytes].view(v.value.dtype)):
                view.copy_(values)
            at += array.nbytes


def _is_whole(variable: Any, span: Span) -> bool:
    return bool(span.stop - span.start == variable.value.size)
