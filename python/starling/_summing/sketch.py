"""Reduces gradients to a few numbers that keep their lengths and distances. Audits and verifications compare those."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import Any

import numpy as np
import torch

SIZE = 128  # audit.SketchSize of the agent
SAMPLED_VALUES = 1 << 17  # of all tensors
MIN_VALUES = 64  # of each


def sample(tensors: Sequence[Any], shapes: Sequence[Any], offset: int = 0) -> Any:
    """Return evenly spaced values of some tensors, in float64 on the host. They have about the length of all values.

    A tensor that is None stands for zeros in the place of the corresponding one in shapes.
    """
    count, device = max(SAMPLED_VALUES // len(shapes), MIN_VALUES), shapes[0].device
    parts, weights = [], []
    for tensor, like in zip(tensors, shapes):
        stride = like.numel() // count | 1
        first = offset % stride
        if tensor is None:
            parts.append(torch.zeros(len(range(first, like.numel(), stride)), dtype=torch.float32, device=device))
        else:
            parts.append(tensor.detach().to_dense().flatten()[first::stride].to(device, torch.float32))
        weights.append(stride**0.5)
    return torch.cat(parts).cpu().double().numpy() * np.repeat(weights, [len(part) for part in parts])


def gradients(parameters: Sequence[Any], offset: int = 0) -> Any:
    """Return the sample of some parameters' gradients."""
    return sample([p.grad for p in parameters], parameters, offset)


def of(values: Any) -> list[float] | None:
    """Project a sample onto directions that all processes share. Return None if float32 cannot hold the result."""
    places, signs = _directions(len(values))
    with np.errstate(invalid="ignore"):
        total = np.bincount(places, values * signs, SIZE)
    return [float(f"{value:.7g}") for value in total] if (np.abs(total) < np.finfo(np.float32).max).all() else None


@lru_cache(2)
def _directions(count: int) -> tuple[Any, Any]:
    codes = np.random.RandomState(0).randint(2 * SIZE, size=count)  # NumPy promises never to change this stream
    return codes // 2, codes % 2 * 2 - 1


def length(values: Any) -> float:
    """Return the Euclidean length of a sample, or of a sketch."""
    return float(np.sqrt(np.square(values).sum()))


def distance(values: Any, reference: Any) -> float:
    """Return the distance of a sample from another, as a share of that one's length."""
    with np.errstate(invalid="ignore"):
        return float(np.nan_to_num(length(values - reference) / length(reference), nan=1))


def is_usable(values: Any) -> bool:
    """Report whether a sample is finite, and not zero."""
    return bool(np.isfinite(values).all() and values.any())
