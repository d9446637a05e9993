"""Copies many tensors between devices and the host at once, because each copy waits for all work of its device."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from typing import Any, TypeVar

import torch

BATCH = 64 << 20  # bytes of one copy, which the device must have free

T = TypeVar("T")
Pair = tuple[torch.Tensor, torch.Tensor]  # a target and its source, of one shape


def is_queued(value: Any) -> bool:
    """Report whether a value is a tensor that the host can read only by waiting for a device."""
    return isinstance(value, torch.Tensor) and value.device.type not in ("cpu", "meta")


def size_in_bytes(t: torch.Tensor) -> int:
    """Return the bytes of a tensor's elements."""
    return t.numel() * t.element_size()


def copy_all(targets: Sequence[torch.Tensor], sources: Sequence[torch.Tensor]) -> None:
    """Copy each source to its target. From PyTorch 2.1 on, one kernel of CUDA covers many tensors."""
    if targets and hasattr(torch, "_foreach_copy_"):
        torch._foreach_copy_(list(targets), list(sources))
    else:
        for target, source in zip(targets, sources):
            target.copy_(source)


def clone_all(tensors: Sequence[torch.Tensor]) -> list[torch.Tensor]:
    """Return copies of some tensors, on their devices."""
    copies = [torch.empty_like(t) for t in tensors]
    copy_all(copies, tensors)
    return copies


def wait_for(t: torch.Tensor) -> None:
    """Wait until the device of a tensor has run its queued kernels."""
    if is_queued(t):
        t.new_empty(1).cpu()


def batches(items: Iterable[T], size: Callable[[T], int]) -> Iterator[list[T]]:
    """Group items, in their order, into as many bytes as one copy moves."""
    batch: list[T] = []
    total = 0
    for item in items:
        if batch and total + size(item) > BATCH:
            yield batch
            batch, total = [], 0
        batch.append(item)
        total += size(item)
    if batch:
        yield batch


class Transfers:
    """The copies of one process. Reading waits once for each device and BATCH, and writing once at most."""

    def __init__(self, devices: Iterable[torch.device] = ()) -> None:
        """devices are those of the model."""
        self._backends = [getattr(torch, kind, None) for kind in {device.type for device in devices}]
        self._waited = 0.0
        self._deferred: dict[Hashable, tuple[torch.Tensor, Callable[[torch.Tensor], None]]] = {}
        self._unpinned = {"mps"}  # types of devices; Apple's GPUs share their memory with the host

    def read(self, pairs: Iterable[Pair]) -> None:
        """Copy tensors to the host, together with the deferred ones. A source on the host is copied directly."""
        deferred, self._deferred = list(self._deferred.values()), {}
        arrived = [torch.empty(t.shape, dtype=t.dtype, device="cpu") for t, _ in deferred]
        everything = [*pairs, *zip(arrived, (t for t, _ in deferred))]
        started: set[torch.device] = set()
        for device, batch in _by_device(everything):
            flat = _join([source.to(host.dtype) for host, source in batch])
            staging, _ = self._staging(device, len(flat))
            began = time.perf_counter()
            staging.copy_(flat)
            if device not in started:  # the later copies find the device idle
                self._waited += time.perf_counter() - began
                started.add(device)
            for (host, _), part in zip(batch, _split(staging, batch)):
                host.copy_(part)
        for t, (_, then) in zip(arrived, deferred):
            then(t)

    def write(self, pairs: Iterable[Pair]) -> None:
        """Copy tensors from the host. The sources may change as soon as this returns."""
        for device, batch in _by_device(((host, target) for target, host in pairs), inward=True):
            staging, pinned = self._staging(device, sum(size_in_bytes(host) for host, _ in batch))
            for (host, _), part in zip(batch, _split(staging, batch)):
                part.copy_(host)
            # PyTorch reuses pinned memory only when the copies from it are complete.
            flat = staging.to(device, non_blocking=pinned)
            copy_all([target for _, target in batch], list(_split(flat, batch)))

    def defer(self, key: Hashable, value: torch.Tensor, then: Callable[[torch.Tensor], None]) -> None:
        """Call then with a copy of value on the host: at once if that needs no wait, and else in the next read.

        A later value with the same key replaces this one.
        """
        self._deferred.pop(key, None)
        if is_queued(value):
            self._deferred[key] = value.detach().clone(), then
        else:
            then(value.detach())

    def flush(self) -> None:
        """Read the deferred tensors, if there are any."""
        self.read(())

    def take_waited(self) -> float:
        """Return the seconds for which reads have waited for earlier work since the last call."""
        waited, self._waited = self._waited, 0.0
        return waited

    def is_capturing(self) -> bool:
        """Report whether a graph is being captured, which allows no copy to the host."""
        return any(getattr(backend, "is_current_stream_capturing", bool)() for backend in self._backends)

    def _staging(self, device: torch.device, size: int) -> tuple[torch.Tensor, bool]:
        """Return new bytes on the host, and whether they are pinned. Their address is aligned, as Metal demands."""
        if device.type not in self._unpinned:
            try:
                return torch.empty(size, dtype=torch.uint8, device="cpu", pin_memory=True), True
            except RuntimeError:  # the backend has none, or the system's limit is reached
                self._unpinned.add(device.type)
        return torch.empty(size, dtype=torch.uint8, device="cpu"), False


def _by_device(pairs: Iterable[Pair], inward: bool = False) -> Iterator[tuple[torch.device, list[Pair]]]:
    """Group pairs of a tensor on the host and one on a device, and copy those that are on the host alone.

    Wider types come first in a batch, so that every tensor is aligned to its type.
    """
    by_device: dict[torch.device, list[Pair]] = defaultdict(list)
    for host, other in pairs:
        if is_queued(other):
            by_device[other.device] += _pieces(host, other)
        elif inward:
            other.copy_(host)
        else:
            host.copy_(other)
    for device, pieces in by_device.items():
        pieces.sort(key=lambda pair: (-pair[0].element_size(), str(pair[0].dtype)))
        for batch in batches(pieces, lambda pair: size_in_bytes(pair[0])):
            yield device, batch


def _pieces(host: torch.Tensor, other: torch.Tensor) -> Iterator[Pair]:
    """Halve a pair until its parts fit in a batch."""
    if size_in_bytes(host) > BATCH:
        axis = next(axis for axis, length in enumerate(host.shape) if length > 1)
        for halves in zip(host.chunk(2, axis), other.chunk(2, axis)):
            yield from _pieces(*halves)
    elif host.numel():
        yield host, other


def _join(tensors: list[torch.Tensor]) -> torch.Tensor:
    """Return the bytes of tensors that are sorted by type, with one kernel for each type."""
    by_type: dict[torch.dtype, list[torch.Tensor]] = defaultdict(list)
    for t in tensors:
        by_type[t.dtype].append(t.reshape(-1))
    parts = [torch.cat(same).view(torch.uint8) for same in by_type.values()]
    return parts[0] if len(parts) == 1 else torch.cat(parts)


def _split(flat: Any, batch: list[Pair]) -> Iterator[torch.Tensor]:
    """Yield a view of the bytes for each pair of a batch."""
    for (host, _), part in zip(batch, flat.split([size_in_bytes(host) for host, _ in batch])):
        yield part.view(host.dtype).view(host.shape)
