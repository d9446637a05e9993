"""Encodes the tensors and arguments of a call. A neighbour's message raises Invalid unless it is within the limits."""

from __future__ import annotations

import math
import os
import socket
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, cast

import torch

from .._agent.stream import CHUNK, Stream
from .._devices.transfers import size_in_bytes
from ..link import Link

MAX_BYTES = 1 << 30  # of the tensors in a message, as in the agent
MAX_TENSORS = 1024
MAX_DIMENSIONS = 8
MAX_DEPTH = 4  # of tuples
TYPES = {
    name: getattr(torch, name)
    for name in ("bool", "int8", "int32", "int64", "float16", "bfloat16", "float32", "float64")
}
NAMES = {dtype: name for name, dtype in TYPES.items()}


class Invalid(ValueError):
    """A message or a value that a peer does not accept."""


class Connection(Link):
    """A connection to the pool of the agent."""

    @classmethod
    def open(cls, agent: str) -> Connection:
        """Connect to the socket of the agent."""
        link = cast(Connection, cls.connect(agent, None))
        link.send("pool", pid=os.getpid())
        return link

    def interrupt(self) -> None:
        """End the connection from any thread, even if a forked worker of a loader has inherited it."""
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.interrupt()
        super().close()

    def drain(self) -> None:
        """Discard all that arrives until the other side closes."""
        while self._in.read1(CHUNK):
            pass


def send(link: Link, kind: str, tensors: Sequence[torch.Tensor] = (), **fields: Any) -> None:
    """Send a message with some tensors on the host."""
    blob = Stream.of(*(_bytes(t.detach().contiguous()) for t in tensors))
    link.send(kind, blob, tensors=[[NAMES[t.dtype], *t.shape] for t in tensors], **fields)


def read_tensors(link: Link, body: dict[str, Any], size: int) -> list[torch.Tensor]:
    """Read the tensors that follow the head of a message."""
    entries = field(body, "tensors", list)
    if size > MAX_BYTES or len(entries) > MAX_TENSORS or sum(map(_size_of, entries)) != size:
        raise Invalid("the tensors do not have the size of the message, or exceed its limit")
    tensors = [torch.empty(shape, dtype=TYPES[name], device="cpu") for name, *shape in entries]
    for t in tensors:
        link.read_into(_bytes(t))
    return [t.view(torch.uint8) != 0 if t.dtype == torch.bool else t for t in tensors]  # kernels rely on 0 or 1


def _size_of(entry: Any) -> int:
    name, *shape = entry if type(entry) is list and 0 < len(entry) <= 1 + MAX_DIMENSIONS else [None]
    if type(name) is not str or name not in TYPES or not all(type(n) is int and n > 0 for n in shape):
        raise Invalid("a tensor has no valid type or shape")
    return int(math.prod(shape) * TYPES[name].itemsize)


def _bytes(dense: torch.Tensor) -> memoryview:
    return memoryview(dense.view(-1).view(torch.uint8).numpy())


def field(body: dict[str, Any], name: str, kind: type) -> Any:
    """Return a field of a certain type."""
    if type(body.get(name)) is not kind:
        raise Invalid(f"the field {name} is no {kind.__name__}")
    return body[name]


def only_like(tensors: list[torch.Tensor], like: torch.Tensor) -> torch.Tensor:
    """Return the only tensor of a message, which must have the type and the shape of another."""
    if [(t.dtype, t.shape) for t in tensors] != [(like.dtype, like.shape)]:
        raise Invalid("the tensor does not have the type and the shape of the input")
    return tensors[0]


def require_finite(t: torch.Tensor) -> torch.Tensor:
    """Return a holder's result, which must not spoil the sum. After a real overflow, the backup has one too."""
    if not (t.sum().isfinite() or t.isfinite().all()):  # the quicker sum may overflow
        raise Invalid("a result is not finite")
    return t


def is_sendable(t: Any) -> bool:
    """Report whether a value is a tensor that a message can have."""
    if type(t) is not torch.Tensor or t.layout != torch.strided or t.is_nested or t.is_meta or t.is_inference():
        return False
    return t.dtype in NAMES and t.dim() <= MAX_DIMENSIONS and 0 < size_in_bytes(t) <= MAX_BYTES


def encode(value: Any, place_of: Callable[[torch.Tensor], Any], depth: int = 0) -> Any:
    """Return an argument in JSON. It must be one that a layer cannot change, unlike a cache or a list."""
    if value is None or type(value) in (bool, int, str) or type(value) is float and math.isfinite(value):
        return value
    if type(value) is tuple and depth < MAX_DEPTH:
        return [encode(item, place_of, depth + 1) for item in value]
    if is_sendable(value) and not value.requires_grad:
        return {"tensor": place_of(value)}
    raise Invalid(f"an argument is a {type(value).__name__}")


def decode(value: Any, tensors: Sequence[torch.Tensor], depth: int = 0) -> Any:
    """Undo encode."""
    if type(value) is list and depth < MAX_DEPTH:
        return tuple(decode(item, tensors, depth + 1) for item in value)
    if type(value) is dict and field(value, "tensor", int) in range(len(tensors)):
        return tensors[value["tensor"]]
    if type(value) in (list, dict):
        raise Invalid("an argument is nested too deeply, or names no tensor")
    return value
