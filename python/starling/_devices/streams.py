"""Reads PyTorch tensors on a stream of their own while a step runs, and adds moves to them on their device."""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence
from typing import Any
from weakref import WeakSet

import torch

from .._agent.access import Access
from .._agent.spans import Span, pairs
from .._hooks.patches import around
from .transfers import Transfers

GROUP = 256  # values of an add message that share a factor
FACTOR_BYTES = 4


def access_to(tensors: Sequence[torch.Tensor], *finders: Callable[..., Any]) -> Access | None:
    """Return an access with the given arguments, if the tensors are ordinary ones on one device that allows it."""
    devices = {t.device for t in tensors}
    if len(devices) != 1 or any(type(t) is not torch.Tensor or t.is_inference() or 0 in t.stride() for t in tensors):
        return None
    device = devices.pop()
    if device.type == "cpu":
        return Access(*finders)
    return DeviceAccess(device, *finders) if hasattr(getattr(torch, device.type, None), "stream") else None


class DeviceAccess(Access):
    """The access to tensors on a device with streams.

    Its stream waits for no other: before a step in which it reads, the agent ends its turn with an ordinary read, which
    waits for all earlier moves.
    """

    def __init__(self, device: torch.device, *finders: Callable[..., Any]) -> None:
        super().__init__(*finders)
        self.stop: Callable[[], None] = lambda: None
        self._device = device
        self._backend = getattr(torch, device.type)
        self._stream: Any = None
        self._transfers = Transfers()

    def begin(self, stop: Callable[[], None]) -> None:
        self.stop = stop
        if graph := getattr(self._backend, f"{self._device.type.upper()}Graph", None):
            _stopped_by(graph).add(self)

    def read(self, spans: Sequence[Span], slot: Any) -> None:
        if self._stream is None:
            self._backend.set_device(self._device)  # a new thread would otherwise take memory on the first device
            self._stream = self._backend.Stream(self._device)
        with self._backend.stream(self._stream):
            for view, place in self._copies(spans, slot):  # one at a time, which bounds the memory on the device
                self._transfers.read([(place, view)])

    def finish_step(self) -> None:
        self._backend.synchronize(self._device)

    def add(self, spans: Sequence[Span], records: Any) -> None:
        host = torch.frombuffer(records, dtype=torch.int8).view(-1, FACTOR_BYTES + GROUP)
        rows: Any = torch.empty(host.shape, dtype=host.dtype, device=self._device)
        self._transfers.write([(rows, host)])
        factors = rows.view(torch.float32)[:, :1]
        codes = rows[:, FACTOR_BYTES:]
        for span in spans:
            first, skipped = divmod(span.at, GROUP)
            end = (span.at + span.stop - span.start + GROUP - 1) // GROUP
            move = (codes[first:end] * factors[first:end]).reshape(-1)
            for view, part in pairs(self._tensor_of(span), span, move[skipped:]):
                view.add_(part.to(view.device))  # the script may have moved its model since


@functools.cache
def _stopped_by(graph: type) -> WeakSet[DeviceAccess]:
    """Return the accesses that end when the script captures a graph, which a copy in another thread would spoil."""
    accesses: WeakSet[DeviceAccess] = WeakSet()

    def capture(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        for access in accesses:
            access.stop()
        return original(*args, **options)

    around(graph, "capture_begin", capture)
    return accesses
