"""The connection on which the peers' scripts exchange their pieces, as docs/reference/TRAINER.md describes it."""

from __future__ import annotations

import json
import math
import os
import struct
from collections.abc import Sequence
from typing import Any, NamedTuple

import torch

from .._devices.host import fetch
from ..link import Link
from .joints import Part

MAX_BYTES = 1 << 28  # summing.MaxOutput of the agent
MAX_HEAD = 1 << 16
MAX_DIMS = 16
ALIGNMENT = 16
DTYPES = {
    name: getattr(torch, name)
    for name in [
        "float16",
        "bfloat16",
        "float32",
        "float64",
        "complex64",
        "complex128",
        "bool",
        "uint8",
        "int8",
        "int16",
        "int32",
        "int64",
    ]
}
_LENGTH = struct.Struct("<I")


class Piece(NamedTuple):
    """The tensors that some rows of a call have given."""

    rows: range
    inputs: list[float]  # a fingerprint of the whole call's
    parts: list[Part] | None  # None if the module has failed on those rows


def encode(piece: Piece) -> bytearray:
    """Return the length of a head, that head in JSON, and the values of the tensors."""
    values = [part.value.detach() for part in piece.parts or () if part.value is not None]
    parts: Any = [
        [part.shape, None if part.value is None else str(part.value.dtype).removeprefix("torch."), part.denominators]
        for part in piece.parts or ()
    ]
    head = json.dumps(
        [piece.rows.start, piece.rows.stop, piece.inputs, None if piece.parts is None else parts]
    ).encode()
    at = _aligned(_LENGTH.size + len(head))
    data = bytearray(at + sum(_aligned(value.numel() * value.element_size()) for value in values))
    data[: _LENGTH.size + len(head)] = _LENGTH.pack(len(head)) + head
    for value in fetch(values):
        _view(data, at, value.dtype, value.shape).copy_(value)
        at += _aligned(value.numel() * value.element_size())
    return data


def decode(data: bytearray) -> Piece | None:
    """Return the piece in another peer's bytes, or None if they have none."""
    try:
        (length,) = _LENGTH.unpack_from(data)
        first, end, inputs, described = json.loads(data[_LENGTH.size : _LENGTH.size + min(length, MAX_HEAD)])
        rows, at, parts = range(first, end), _aligned(_LENGTH.size + length), []
        for sizes, name, denominators in described or ():
            shape = tuple(map(int, sizes))
            if len(shape) > MAX_DIMS or min(shape, default=0) < 0:
                return None
            value = None if name is None else _view(data, at, DTYPES[name], shape)
            at += 0 if value is None else _aligned(value.numel() * value.element_size())
            parts.append(Part(rows, shape, value, list(map(float, denominators))))
        return Piece(rows, list(map(float, inputs)), None if described is None else parts)
    except (ValueError, TypeError, LookupError, OverflowError, RuntimeError, struct.error):
        return None


def _aligned(size: int) -> int:
    return size + -size % ALIGNMENT


def _view(data: bytearray, at: int, dtype: Any, shape: Sequence[int]) -> Any:
    if not (count := math.prod(shape)):
        return torch.empty(tuple(shape), dtype=dtype, device="cpu")
    return torch.frombuffer(data, dtype=dtype, count=count, offset=at).view(tuple(shape))


class Outputs:
    """Connects on demand. While the agent is gone, no piece arrives."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._link: Link | None = None

    def exchange(self, step: int, key: int, own: Piece | None, peers: list[int]) -> list[Piece | None]:
        """Give all peers this one's piece, if it has one, and return those of some peers, as far as they arrive."""
        data = encode(own) if own else b""
        try:
            if self._link is None:
                self._link = Link.connect(self._address, None)  # the agent bounds the wait for other peers
                self._link.send("sums", pid=os.getpid())
            call = {"step": step, "key": key, "from": peers}
            self._link.send("outputs", data if len(data) <= MAX_BYTES else b"", call=call)
            blobs = [bytearray(size) for size in self._link.read_head()[0]["sizes"]]
            for blob in blobs:
                self._link.read_into(blob)
        except OSError:
            self.close()
            return [None] * len(peers)
        except BaseException:  # after an interrupt, the next answer would be read from its middle
            self.close()
            raise
        return [decode(blob) if blob else None for blob in blobs]

    def close(self) -> None:
        """End the connection."""
        link, self._link = self._link, None
        if link is not None:
            link.close()
