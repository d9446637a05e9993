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
from collections.abc import Iterator, Mapping
from itertools import chain
from typing import Any

import numpy as np
import torch

from .._agent.stream import Stream

MAX_TEXT = 16 << 20  # bytes
MAX_DEPTH = 32
MAX_DIMENSIONS = 8
ALIGNMENT = 16
NAMES = ("bool", "uint8", "int8", "int16", "int32", "int64", "bfloat16", "float16", "float32", "float64")
DTYPES = {str(getattr(torch, name)): getattr(torch, name) for name in NAMES}
LENGTH = struct.Struct("<Q")


def encode(state: Any) -> Stream:
    """Return the bytes of a state, or raise ValueError. Its tensors are read as the stream is consumed."""
    tensors: list[Any] = []
    text = json.dumps(_describe(state, tensors, 0)).encode()
    text += b" " * _padding(LENGTH.size + len(text))
    if len(text) > MAX_TEXT:
        raise ValueError(f"it has {len(text)} bytes besides its tensors, and the limit is {MAX_TEXT}")
    sizes = [t.numel() * t.element_size() for t in tensors]
    values = Stream(sum(size + _padding(size) for size in sizes), chain.from_iterable(map(_bytes_of, tensors)))
    return Stream.of(LENGTH.pack(len(text)), text, values)


def _padding(size: int) -> int:
    return -size % ALIGNMENT


def _bytes_of(tensor: Any) -> Iterator[Any]:
    if tensor.numel():
        dense = torch.empty(tensor.numel(), dtype=tensor.dtype, device="cpu")
        dense.view(tensor.shape).copy_(tensor.to_dense() if tensor.is_sparse else tensor)
        values = dense.view(torch.uint8).numpy()
        yield values
        yield bytes(_padding(len(values)))


def _describe(value: Any, tensors: list[Any], depth: int) -> Any:
    if isinstance(value, np.generic):
        value = value.item()
    if value is None or isinstance(value, (int, float, str)):
        return value
    if type(value) in (torch.Tensor, torch.nn.Parameter) and str(value.dtype) in DTYPES:
        tensors.append(value.detach())
        return ["sparse" if value.is_sparse else "tensor", str(value.dtype), list(value.shape)]
    if isinstance(value, torch.dtype) and str(value) in DTYPES:
        return ["dtype", str(value)]
    if depth == MAX_DEPTH or not isinstance(value, (Mapping, list, tuple)):
        raise ValueError(f"it holds a {type(value).__name__}")
    kind = "dict" if isinstance(value, Mapping) else "list" if isinstance(value, list) else "tuple"
    items: Any = chain.from_iterable(value.items()) if isinstance(value, Mapping) else value
    return [kind, *(_describe(item, tensors, depth + 1) for item in items)]


def decode(data: bytearray) -> Any:
    """Return the state in some bytes, or raise ValueError. Its tensors share their memory."""
    try:
        (length,) = LENGTH.unpack_from(data)
        if length > MAX_TEXT or _padding(LENGTH.size + length):
            raise ValueError(f"its text has {length} bytes")
        reader = _Reader(data, LENGTH.size + length)
        state = reader.value(json.loads(data[LENGTH.size : reader.offset]), 0)
    except (struct.error, LookupError, TypeError, RuntimeError) as error:
        raise ValueError(f"it is malformed ({type(error).__name__})") from error
    if reader.offset != len(data):
        raise ValueError(f"it has {len(data)} bytes instead of {reader.offset}")
    return state


class _Reader:
    def __init__(self, data: bytearray, offset: int) -> None:
        self._data = data
        self.offset = offset  # of the next tensor

    def value(self, described: Any, depth: int) -> Any:
        if not isinstance(described, (list, dict)):
            return described
        kind, fields = described[0], described[1:]
        if kind == "dtype":
            return DTYPES[fields[0]]
        if kind in ("tensor", "sparse"):
            tensor = self._tensor(DTYPES[fields[0]], fields[1])
            return tensor.to_sparse(1) if kind == "sparse" else tensor
        if depth == MAX_DEPTH:
            raise ValueError(f"it is nested more than {MAX_DEPTH} deep")
        items = [self.value(field, depth + 1) for field in fields]
        if kind == "dict":
            return dict(zip(items[::2], items[1::2]))
        return {"list": list, "tuple": tuple}[kind](items)

    def _tensor(self, dtype: Any, shape: Any) -> Any:
        if len(shape) > MAX_DIMENSIONS or not all(type(n) is int and 0 <= n <= len(self._data) for n in shape):
            raise ValueError("it has an invalid shape")
        empty = torch.empty(0, dtype=dtype, device="cpu")
        count, start = math.prod(shape), self.offset
        self.offset += count * empty.element_size()
        self.offset += _padding(self.offset)
        if self.offset > len(self._data):
            raise ValueError("it is cut short")
        return (torch.frombuffer(self._data, dtype=dtype, count=count, offset=start) if count else empty).view(shape)
