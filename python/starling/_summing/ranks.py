"""Lets all ranks of a process group follow the instructions that rank 0 gets from the agent.

The ranks run the same code in lockstep, so these functions are collectives of the default group. With one process they
need no group.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from functools import partial
from itertools import chain, zip_longest
from typing import Any, TypeVar

import torch

from .._clock.overhead import overhead
from .._devices.host import fetch
from .._distributed import channel
from ..mesh import Mesh
from .channel import Channel
from .instruction import Instruction
from .vector import Vector
from .wires import Wires

distributed: Any = torch.distributed
CHUNK = 1 << 26  # bytes that pass through a device at a time
T = TypeVar("T")


def count() -> int:
    """Return the number of ranks."""
    return int(distributed.get_world_size()) if distributed.is_available() and distributed.is_initialized() else 1


def own() -> int:
    """Return the rank of this process."""
    return int(distributed.get_rank()) if count() > 1 else 0


@contextmanager
def _on_own_device() -> Iterator[None]:
    """Select this rank's device. Collectives of objects use the current one, which the script may have left at 0."""
    holdings = getattr(Mesh.current, "_holdings", None)
    with holdings.on_own_devices() if holdings else nullcontext():
        yield


def from_first(compute: Callable[[], T]) -> T:
    """Call a function at rank 0, and return its result at all ranks."""
    results: list[Any] = [None if own() else compute()]
    if count() > 1:
        with _on_own_device():
            distributed.broadcast_object_list(results, 0)
    return results[0]  # type: ignore[no-any-return]


def gather(value: T) -> list[T]:
    """Return the value of each rank."""
    values = [value] * count()
    if count() > 1:
        with _on_own_device():
            distributed.all_gather_object(values, value)
    return values


@contextmanager
def together() -> Iterator[None]:
    """Raise ValueError at all ranks if the block fails at any."""
    try:
        yield
    except Exception as error:
        why = str(error) if isinstance(error, ValueError) else f"it cannot be loaded ({type(error).__name__}: {error})"
        raise ValueError(next(each for each in gather(why) if each is not None)) from error
    if failures := [each for each in gather(None) if each is not None]:
        raise ValueError(failures[0])


def interleave(items: list[T]) -> list[T]:
    """Return the items of all ranks in the order in which a sharded loader has dealt them."""
    return [item for item in chain.from_iterable(zip_longest(*gather(items))) if item is not None]


def average_gradients(tensors: list[Any]) -> None:
    """Replace each gradient by its mean over the ranks. It stays None if no rank has one."""
    if count() == 1:
        return
    checks = gather(_checksums(tensors))
    if all(each == checks[0] for each in checks):  # DistributedDataParallel has done it
        return
    for tensor, *of_ranks in zip(tensors, *checks):
        if any(of_ranks):
            own = tensor.new_zeros(tensor.shape) if tensor.grad is None else tensor.grad
            total = own.to_dense().contiguous().div_(count())
            _through_device(total, distributed.all_reduce)
            tensor.grad = total.to_sparse(1) if own.is_sparse else own.copy_(total)


def _checksums(tensors: list[Any]) -> list[Any]:
    """Return the sum and the length of each gradient, or None."""
    gradients = [tensor.grad for tensor in tensors]
    values = (each.coalesce().values() if each.is_sparse else each for each in gradients if each is not None)
    pairs = iter(fetch([torch.stack([v.sum(), v.norm()]) for v in (each.float() for each in values)]))
    return [None if each is None else next(pairs).tolist() for each in gradients]


def _through_device(tensor: Any, collective: Callable[[Any], Any]) -> None:
    """Apply a collective in place. NCCL takes no tensors on the host."""
    needs_device = tensor.device.type == "cpu" and "gloo" not in distributed.get_backend()
    for part in tensor.view(-1).split(CHUNK // tensor.element_size()):
        with _on_own_device():
            moved = part.to(_device()) if needs_device else part
        collective(moved)
        if needs_device:
            part.copy_(moved)


def _device() -> Any:
    """Return the type of this rank's accelerator. Before version 2.6, PyTorch does not name it."""
    accelerator = getattr(torch, "accelerator", None)
    return accelerator.current_accelerator() if accelerator else "cuda"


class Relay(Channel):
    """The channel of one rank. All ranks must have the same vector, and only rank 0 submits it."""

    def __init__(self, address: str, vector: Vector) -> None:
        super().__init__(address, vector)
        with _on_own_device():
            self.wires = Wires(own(), channel.connect())
        self._pieces: dict[int, tuple[Any, int]] = {}  # of the sum at rank 0, with their bits, by their first value

    def begin(self, **fields: Any) -> Instruction:
        return self._from_agent(partial(super().begin, **fields))

    def submit(self, **fields: Any) -> Instruction:
        return self._from_agent(partial(super().submit, **fields))

    def receive(self) -> bool:
        places = self._from_agent(self._collect)
        pieces, self._pieces = self._pieces, {}
        with overhead.copying():
            for first, size, bits in places:
                data = torch.empty(size, dtype=torch.int8, device="cpu") if own() else pieces.pop(first)[0]
                _through_device(data, lambda part: distributed.broadcast(part, 0))
                self.vector.take(first, data, bits)
        return bool(places)

    def _from_agent(self, ask: Callable[[], T]) -> T:
        """Like from_first, but the collective begins only when the agent has answered."""
        answer: Any = self.wires.await_first(ask)
        return from_first(lambda: answer)  # type: ignore[no-any-return]

    def _collect(self) -> list[tuple[int, int, int]]:
        """Return the first value, the bytes and the bits of each piece, or none if the agent is gone."""
        if not super().receive():
            return []
        return [(first, len(data), bits) for first, (data, bits) in self._pieces.items()]

    def _deliver(self, first: int, data: Any, bits: int) -> None:
        self._pieces[first] = data.clone(), bits
