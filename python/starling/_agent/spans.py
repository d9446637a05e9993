"""Ranges of the elements of NumPy arrays and PyTorch tensors."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Any, NamedTuple

import numpy as np


class Span(NamedTuple):
    """Elements [start, stop) of a tensor in row-major order, and their byte offset in the slot."""

    tensor: int
    start: int
    stop: int
    at: int = 0


def spans_of(message: dict[str, Any]) -> list[Span]:
    """Return the spans of a message from the agent."""
    return [Span(s["tensor"], s["start"], s["start"] + s["count"], s.get("at", 0)) for s in message.get("spans", ())]


def views(array: Any, start: int, stop: int) -> Iterator[Any]:
    """Yield views that cover elements [start, stop) in order. Flattening would copy an array that is not contiguous."""
    numpy = isinstance(array, (np.ndarray, np.generic))
    if array.flags.c_contiguous if numpy else array.is_contiguous():
        array = array.reshape(-1)
    row = math.prod(array.shape[1:])
    while start < stop:
        index, offset = divmod(start, row)
        if offset == 0 and stop - start >= row:
            yield array[index : stop // row]
            start = stop // row * row
        else:
            yield from views(array[index], offset, min(row, stop - index * row))
            start += row - offset


def pairs(array: Any, span: Span, flat: Any) -> Iterator[tuple[Any, Any]]:
    """Yield the views of a span, each with the corresponding part of flat in the same shape."""
    at = 0
    for view in views(array, span.start, span.stop):
        size = math.prod(view.shape)
        yield view, flat[at : at + size].reshape(view.shape)
        at += size
