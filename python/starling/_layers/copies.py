"""Brings the values of a source to a device."""

from __future__ import annotations

import functools
import mmap
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

import torch

from . import budget
from .store import Source, size_of

HOST = torch.device("cpu")
HUGE_PAGE = 2 << 20


def indexed(device: Any) -> torch.device:
    """Return a device as its tensors report it, with its index."""
    return torch.empty(0, device=device).device


class Recipe(NamedTuple):
    """A source, as a device gets it. Equal recipes give equal values."""

    source: Source
    device: torch.device
    casts: tuple[torch.dtype, ...] = ()  # in their order, since each may round

    @property
    def dtype(self) -> torch.dtype:
        return self.casts[-1] if self.casts else self.source.dtype

    def to(self, device: torch.device, dtype: torch.dtype) -> Recipe:
        """Return the recipe of a copy."""
        return Recipe(self.source, device, self.casts if dtype == self.dtype else (*self.casts, dtype))

    def read(self) -> torch.Tensor:
        """Return an ordinary tensor, which belongs to the caller."""
        source = self.source
        return self.finish(source.fill(torch.empty(source.shape, dtype=source.dtype, device=HOST)))

    def finish(self, stored: torch.Tensor, non_blocking: bool = False) -> torch.Tensor:
        """Convert the values of the source."""
        return functools.reduce(torch.Tensor.to, self.casts, stored.to(self.device, non_blocking=non_blocking))


def _pages(shape: torch.Size, dtype: torch.dtype) -> torch.Tensor:
    """Return memory that goes back to the system with its tensor. Huge pages save page faults in a large read."""
    size = size_of(shape, dtype)
    if size < HUGE_PAGE:
        return torch.empty(shape, dtype=dtype, device=HOST)
    memory = mmap.mmap(-1, size + -size % HUGE_PAGE, access=mmap.ACCESS_COPY)
    with suppress(AttributeError, OSError):
        memory.madvise(mmap.MADV_HUGEPAGE)
    return torch.frombuffer(memory, dtype=dtype, count=shape.numel()).view(shape)


class Copier:
    """The copies to a device without streams, such as an Apple GPU. Only the thread that computes touches it."""

    def load(self, recipe: Recipe) -> torch.Tensor:
        """Do the first half of a copy, in the reader's thread."""
        return recipe.source.fill(_pages(recipe.source.shape, recipe.source.dtype))

    def deliver(self, recipe: Recipe, loaded: torch.Tensor) -> torch.Tensor:
        """Do the second half, in the thread that computes."""
        return recipe.finish(loaded)

    def use(self, delivered: torch.Tensor) -> None:
        """Announce a kernel that uses a copy."""

    def mark(self) -> Callable[[], None]:
        """Return a function that waits for the kernels that have been launched so far."""
        return lambda: None


class HostCopier(Copier):
    """The copies for the CPU."""

    def load(self, recipe: Recipe) -> torch.Tensor:
        values = super().load(recipe)
        for dtype in recipe.casts:
            values = _pages(values.shape, dtype).copy_(values)
        return values

    def deliver(self, recipe: Recipe, loaded: torch.Tensor) -> torch.Tensor:
        return loaded


class StreamCopier(Copier):
    """The copies to a device with streams.

    No kernel sees an incomplete copy, because load waits for its stream. No kernel sees a later copy, because there is
    no buffer: each copy is a new tensor, and use keeps PyTorch's allocator from reusing it before that kernel has run.
    """

    def __init__(self, device: torch.device) -> None:
        self._device = device
        self._backend = getattr(torch, device.type)
        self._stream: Any = None

    def load(self, recipe: Recipe) -> torch.Tensor:
        self._backend.set_device(self._device)  # a new thread would otherwise take memory on the first device
        if self._stream is None:
            self._stream = self._backend.Stream(self._device)
        pinned = _pinned(recipe.source)
        with self._backend.stream(self._stream):
            values = recipe.finish(pinned, non_blocking=True)
        self._stream.synchronize()
        return values

    def deliver(self, recipe: Recipe, loaded: torch.Tensor) -> torch.Tensor:
        return loaded

    def use(self, delivered: torch.Tensor) -> None:
        delivered.record_stream(self._backend.current_stream(self._device))

    def mark(self) -> Callable[[], None]:
        event = self._backend.Event()
        event.record(self._backend.current_stream(self._device))
        return event.synchronize  # type: ignore[no-any-return]


def _pinned(source: Source) -> torch.Tensor:
    """Return the values in pinned memory. They stay there if the host has room."""
    if source.pinned is not None:
        return source.pinned
    copy = source.fill(torch.empty(source.shape, dtype=source.dtype, device=HOST, pin_memory=True))
    if budget.host_has_room(size_of(source.shape, source.dtype)):
        source.pin(copy)
    return copy


@functools.cache
def copier(device: torch.device) -> Copier:
    """Return the copier for a device."""
    if device.type == "cpu":
        return HostCopier()
    return StreamCopier(device) if hasattr(getattr(torch, device.type, None), "stream") else Copier()
