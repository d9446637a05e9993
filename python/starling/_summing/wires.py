"""The sockets on which the ranks of a group wait for their agent, and pass a state.

A collective would do neither well. It fails after the group's timeout, and NCCL moves all its bytes through each GPU.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any, TypeVar

from .._distributed import channel

PATIENCE = 1800.0  # seconds for which a rank waits for the script of another, as with gloo's collectives

T = TypeVar("T")
Read = Callable[[int, int], Any]  # returns the bytes at an offset, given their number


class Wires:
    """Connects rank 0 to each other rank. All ranks call its methods in lockstep. A single process has no sockets."""

    def __init__(self, rank: int = 0, channels: Iterable[channel.Channel] = ()) -> None:
        self.rank = rank
        self._channels = list(channels)
        for each in self._channels:
            each.patience = PATIENCE

    def await_first(self, compute: Callable[[], T]) -> T | None:
        """Call a function at rank 0, and return its result there. The others wait for it, however long it takes."""
        if self.rank:
            self._channels[0].read(1)
            self._channels[0].read(1, timeout=None)
            return None
        self._signal()
        result = compute()
        self._signal()
        return result

    def _signal(self) -> None:
        for each in self._channels:
            each.write(b"\0")

    def send(self, chunks: Iterable[Any]) -> None:
        """Send bytes to rank 0."""
        for chunk in chunks:
            self._channels[0].write(chunk)

    def receive(self, rank: int, size: int) -> Iterable[Any]:
        """Return at rank 0 what another rank sends."""
        return self._channels[rank - 1].stream(size)

    @contextmanager
    def reading(self, data: Any) -> Iterator[Read]:
        """Let each rank read the parts that it needs of an array of bytes at rank 0."""
        if self.rank:
            try:
                yield self._request
            finally:
                self._channels[0].send()
            return
        view = memoryview(data)
        with ThreadPoolExecutor(max(len(self._channels), 1), "starling") as threads:
            served = [threads.submit(_serve, each, view) for each in self._channels]
            yield lambda offset, size: view[offset : offset + size]
        for each in served:
            each.result()

    def _request(self, offset: int, size: int) -> Any:
        self._channels[0].send(offset, size)
        return self._channels[0].read(size)


def _serve(rank: channel.Channel, data: memoryview) -> None:
    while request := rank.receive():
        offset, size = request
        rank.write(data[offset : offset + size])
