"""Rank 0's view of another rank. Module follower is the other side."""

from __future__ import annotations

import functools
import logging
import math
import tempfile
import threading
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from typing import Any

import numpy as np

from .._agent.archive import Section, bytes_of
from .._agent.stream import Stream
from .channel import PATIENCE, Channel, RankLost
from .division import Piece, cut
from .follower import Arrival
from .local import raw_type

log = logging.getLogger("starling")


class Remote:
    """A follower, or the temporary files that it has handed over before it exited."""

    def __init__(self, channel: Channel, handover: Channel, spooled: dict[str, Any]) -> None:
        """spooled holds the sections of state that any rank has handed over, by digest."""
        self.rank, self.lost = channel.rank, False
        self.blocked = False  # its device may be in a collective during this turn, so it must not be asked for tensors
        self._channel, self._handover, self._spooled = channel, handover, spooled
        self._unread = Stream.of()
        self._left: Arrival | None = None
        self._listed: list[tuple[str, int]] = []
        self._slices: dict[str, Any] = {}
        self._thread = threading.Thread(target=self._receive_handover, name="starling", daemon=True)
        self._thread.start()

    def send(self, request: str, *arguments: Any) -> None:
        """Send a request. A lost rank is noticed when its answer is due."""
        with suppress(RankLost):
            unread, self._unread = self._unread, Stream.of()
            unread.drain()  # the agent may have failed in the middle of a section
            self._channel.send(request, *arguments)

    @property
    def silent(self) -> bool:
        """Whether it was lost because it did not answer."""
        return self._channel.silent

    @property
    def readable(self) -> bool:
        """Whether it can give its tensors and its state."""
        return not self.lost and not self.blocked

    def arrival(self, timeout: float = PATIENCE) -> Arrival:
        """Return the answer to "wait"."""
        self.blocked = False
        try:
            return Arrival(*self._channel.receive(timeout))
        except RankLost as error:
            self._thread.join(0 if self.silent else self._handover.patience)
            self._handover.close()
            self._thread.join()
            self.lost = self._left is None
            return self._left or Arrival("exit", ("", str(error)))

    def readiness(self, timeout: float) -> None:
        """Take the answer to "ready". After an error, the answer to an earlier request may come instead."""
        try:
            self.blocked = self._channel.receive(timeout) != (True,)
        except RankLost:
            self.lost = self._left is None

    def sections(self) -> list[Section]:
        """Return the answer to "save"."""
        self._check_readable()
        listed = self._listed if self._left else self._channel.receive()
        return [Section(digest, size, functools.partial(self._section, digest, size)) for digest, size in listed]

    def read(self, pieces: Sequence[Piece]) -> None:
        """Fill the places of pieces."""
        self._check_readable()
        self.send("read", [(p.name, p.box) for p in pieces])
        for p in pieces:
            p.fill(bytes_of(cut(self._slices[p.name], p.box)) if self._left else self._channel.read(p.place.nbytes))

    def write(self, pieces: Sequence[Piece]) -> None:
        """Store the contents of their places."""
        self.send("write", [(p.name, p.box, p.place.nbytes) for p in pieces])
        for p in pieces:
            if not self._left:
                with suppress(RankLost):
                    self._channel.write(bytes_of(p.place))
            elif p.name in self._slices:
                cut(self._slices[p.name], p.box)[...] = p.place

    def close(self) -> None:
        """Disconnect, and delete the files."""
        self._channel.close()
        self._handover.close()
        self._thread.join()
        self._left, self._slices = None, {}
        self._spooled.clear()

    def _check_readable(self) -> None:
        if self.blocked:
            raise RankLost(f"rank {self.rank} has not called mesh.close(), and its device may be in a collective")

    def _section(self, digest: str, size: int) -> Stream:
        def chunks() -> Iterator[Any]:
            if not self._left:
                self.send("section", digest)
                self._unread = self._channel.stream(size)
                yield from self._unread
            elif isinstance(self._spooled[digest], Remote):
                raise RankLost(f"rank {self._spooled[digest].rank} ended before it had handed over its state")
            else:
                yield self._spooled[digest]

        return Stream(size, chunks())

    def _receive_handover(self) -> None:
        try:
            with closing(self._handover), suppress(RankLost):
                arrival, self._listed, shapes = self._handover.receive(timeout=None)
                claimed = {key: size for key, size in self._listed if self._spooled.setdefault(key, self) is self}
                self._handover.send(*claimed)
                for digest, size in claimed.items():
                    self._spooled[digest] = self._spool(size)
                sizes = [math.prod(shape) * raw_type(dtype).itemsize for _, dtype, shape in shapes]
                data = self._spool(sum(sizes))
                for (name, dtype, shape), size in zip(shapes, sizes):
                    self._slices[name], data = data[:size].view(raw_type(dtype)).reshape(shape), data[size:]
                self._left = Arrival(*arrival)
        except OSError as error:
            log.warning("cannot keep the tensors of rank %d (%s): call mesh.close() on all ranks", self.rank, error)

    def _spool(self, size: int) -> Any:
        with tempfile.TemporaryFile() as file:
            file.writelines(self._handover.stream(size))
            file.flush()
            return np.memmap(file, np.uint8, "r+") if size else np.zeros(0, np.uint8)
