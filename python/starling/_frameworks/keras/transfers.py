"""Moves spans of Keras variables between their device and the host, with one wait for all of them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from ..._agent.spans import Span, pairs

Parts = Sequence[tuple[Any, Span, Any]]  # a variable, a span of it, and a flat NumPy array for its elements


class Jax:
    """JAX arrays are immutable, so a write assigns a new one."""

    def read(self, parts: Parts) -> None:
        """Fill the arrays."""
        import jax

        from ...tree import read_range

        values = [v.value if _is_whole(v, span) else read_range(v.value, span) for v, span, _ in parts]
        for (_, _, array), value in zip(parts, jax.device_get(values)):
            array[...] = value.reshape(-1)

    def write(self, parts: Parts) -> None:
        """Change the variables."""
        import jax

        from ...tree import write_range

        # JAX may read an argument after its memory has been reused.
        arrays = [array.reshape(v.shape if _is_whole(v, span) else -1).copy() for v, span, array in parts]
        for (v, span, _), values in zip(parts, jax.device_put(arrays)):
            v.assign(values if _is_whole(v, span) else write_range(v.value, span, values))


class Torch:
    """PyTorch is imported only when it is the backend."""

    def __init__(self) -> None:
        from ..._devices.transfers import Transfers

        self._transfers = Transfers()

    def read(self, parts: Parts) -> None:
        """Fill the arrays."""
        self._transfers.read((host, view) for view, host in _torch_pairs(parts))

    def write(self, parts: Parts) -> None:
        """Change the variables."""
        self._transfers.write(_torch_pairs(parts))


def _torch_pairs(parts: Parts) -> Iterator[tuple[Any, Any]]:
    """Yield views of the variables, each with a tensor that shares the memory of its array."""
    import torch

    for v, span, array in parts:
        yield from pairs(v.value.detach(), span, torch.from_numpy(array.view(np.uint8)).view(v.value.dtype))


def _is_whole(variable: Any, span: Span) -> bool:
    return bool(span.stop - span.start == variable.value.size)
