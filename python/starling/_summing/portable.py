"""The format in which a trainer's state travels to another peer. Reading it runs no code, and allocates little.

A state is the length of a JSON text (u64, little-endian), that text, and the bytes of its tensors. In the text, null,
numbers, booleans and strings stand for themselves. Any other value is a list that begins with its kind:

    ["list", item...]  ["tuple", item...]  ["dict", key, value, ...]  ["dtype", name]
    ["tensor", dtype, shape]  ["sparse", dtype, shape]

Each tensor takes the next bytes, in row-major order. The text and each tensor are padded to a multiple of 16 bytes.
"""

from __future__ import annotations

import json
import math
import struct
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import chain
from typing import Any, NamedTuple

import numpy as np
import torch

from .._agent.stream import Stream
from .._devices.paged import settled
from .._devices.shards import is_sharded

MAX_TEXT = 16 << 20  # bytes
MAX_DEPTH = 32
MAX_DIMENSIONS = 8
ALIGNMENT = 16
PIECE = 8 << 20  # the most bytes that pass between a tensor and the host at once
NAMES = ("bool", "uint8", "int8", "int16", "int32", "int64", "bfloat16", "float16", "float32", "float64")
DTYPES = {str(getattr(torch, name)): getattr(torch, name) for name in NAMES}
ITEM_SIZES = {dtype: torch.empty(0, dtype=dtype, device="cpu").element_size() for dtype in DTYPES.values()}
LENGTH = struct.Struct("<Q")


class OfRank(NamedTuple):
    """Stands for a tensor of which only one rank has the values."""

    rank: int
    dtype: Any
    shape: tuple[int, ...]
    values: Any = None  # at that rank


class Slot:
    """Stands for a tensor in the bytes of a state."""

    def __init__(self, offset: int, dtype: Any, shape: tuple[int, ...], is_sparse: bool = False) -> None:
        self.offset = offset
        self.dtype = dtype
        self.shape = shape
        self.is_sparse = is_sparse
        self.size = size_of(self)

    def rows(self, first: int, count: int) -> Slot:
        """Return a range of its first dimension."""
        return Slot(self.offset + first * (self.size // self.shape[0]), self.dtype, (count, *self.shape[1:]))


def size_of(tensor: Any) -> int:
    """Return the bytes of anything with a shape and a dtype."""
    return int(math.prod(tensor.shape) * ITEM_SIZES[tensor.dtype])


def bytes_of(tensor: Any) -> Iterator[Any]:
    """Yield the values of a tensor, in pieces on the host."""
    values = settled(tensor).detach()
    for piece in _pieces(values.cpu().to_dense() if values.is_sparse else values):
        yield piece.cpu().contiguous().as_strided((piece.numel(),), (1,)).view(torch.uint8).numpy()


def _pieces(tensor: Any) -> Iterator[Any]:
    if size_of(tensor) <= PIECE:
        yield tensor
    elif rows := PIECE // size_of(tensor[0]):
        yield from tensor.split(rows)
    else:
        yield from chain.from_iterable(map(_pieces, tensor))


def describe(state: Any) -> tuple[bytes, list[Any]]:
    """Return the bytes that precede the tensors of a state, and those tensors that have values, or raise ValueError."""
    tensors: list[Any] = []
    text = json.dumps(_describe(state, tensors, 0)).encode()
    text += b" " * _padding(LENGTH.size + len(text))
    if len(text) > MAX_TEXT:
        raise ValueError(f"it has {len(text)} bytes besides its tensors, and the limit is {MAX_TEXT}")
    return LENGTH.pack(len(text)) + text, list(filter(size_of, tensors))


def encode(state: Any, read: Callable[[Any], Iterable[Any]] = bytes_of) -> Stream:
    """Return the bytes of a state, or raise ValueError. Its tensors are read as the stream is consumed."""
    head, tensors = describe(state)
    sizes = [size_of(tensor) for tensor in tensors]
    padded = (chain(read(tensor), [bytes(_padding(size))]) for tensor, size in zip(tensors, sizes))
    return Stream.of(head, Stream(sum(size + _padding(size) for size in sizes), chain.from_iterable(padded)))


def _padding(size: int) -> int:
    return -size % ALIGNMENT


def _describe(value: Any, tensors: list[Any], depth: int) -> Any:
    if isinstance(value, np.generic):
        value = value.item()
    if value is None or isinstance(value, (int, float, str)):
        return value
    is_plain = type(value) in (torch.Tensor, torch.nn.Parameter, OfRank)
    is_tensor = is_plain or isinstance(value, torch.Tensor) and is_sharded(value)
    if is_tensor and str(value.dtype) not in DTYPES:
        raise ValueError(f"it holds a tensor of {value.dtype}")
    if is_tensor:
        tensors.append(value)
        return ["sparse" if getattr(value, "is_sparse", False) else "tensor", str(value.dtype), list(value.shape)]
    if isinstance(value, torch.dtype) and str(value) in DTYPES:
        return ["dtype", str(value)]
    if depth == MAX_DEPTH or not isinstance(value, (Mapping, list, tuple)):
        raise ValueError(f"it holds a {type(value).__name__}")
    kind = "dict" if isinstance(value, Mapping) else "list" if isinstance(value, list) else "tuple"
    items: Any = chain.from_iterable(value.items()) if isinstance(value, Mapping) else value
    return [kind, *(_describe(item, tensors, depth + 1) for item in items)]


def decode(read: Callable[[int, int], Any], size: int) -> Any:
    """Return a state of some size with a Slot for each tensor, or raise ValueError. read takes an offset and a size."""
    try:
        (length,) = LENGTH.unpack(read(0, min(LENGTH.size, size)))
        if length > min(MAX_TEXT, size - LENGTH.size) or _padding(LENGTH.size + length):
            raise ValueError(f"its text has {length} of its {size} bytes")
        reader = _Reader(size, LENGTH.size + length)
        state = reader.value(json.loads(bytes(read(LENGTH.size, length))), 0)
    except (struct.error, LookupError, TypeError, RuntimeError) as error:
        raise ValueError(f"it is malformed ({type(error).__name__})") from error
    if reader.offset != size:
        raise ValueError(f"it has {size} bytes instead of {reader.offset}")
    return state


class _Reader:
    def __init__(self, size: int, offset: int) -> None:
        self._size = size
        self.offset = offset  # of the next tensor

    def value(self, described: Any, depth: int) -> Any:
        if not isinstance(described, (list, dict)):
            return described
        kind, fields = described[0], described[1:]
        if kind == "dtype":
            return DTYPES[fields[0]]
        if kind in ("tensor", "sparse"):
            return self._slot(DTYPES[fields[0]], fields[1], kind == "sparse")
        if depth == MAX_DEPTH:
            raise ValueError(f"it is nested more than {MAX_DEPTH} deep")
        items = [self.value(field, depth + 1) for field in fields]
        if kind == "dict":
            return dict(zip(items[::2], items[1::2]))
        return {"list": list, "tuple": tuple}[kind](items)

    def _slot(self, dtype: Any, shape: Any, is_sparse: bool) -> Slot:
        if len(shape) > MAX_DIMENSIONS or not all(type(n) is int and 0 <= n <= self._size for n in shape):
            raise ValueError("it has an invalid shape")
        slot = Slot(self.offset, dtype, tuple(shape), is_sparse)
        self.offset += slot.size + _padding(slot.size)
        if self.offset > self._size:
            raise ValueError("it is cut short")
        return slot
