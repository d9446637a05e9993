"""Answers the requests of rank 0 at another rank. Module remote is the other side.

A turn begins with the request "wait", which returns the follower's Arrival, and ends with "release". A thread answers,
so that rank 0 can also close the mesh while this rank's script is elsewhere, such as in a barrier.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from .._agent import archive
from .._agent.stream import CHUNK, Stream
from .channel import Channel, RankLost
from .division import Box, Slice, boxes, shape_of, size_of
from .local import Holdings

log = logging.getLogger("starling")


class Arrival(NamedTuple):
    """The call of the mesh that a rank has reached."""

    call: str  # open, step, close or exit; empty if the rank has reached none
    failure: tuple[str, str] | None = None  # the code of a refusal or "", and a message
    steps: int = 0
    loss: float | None = None
    edited: bool = False  # the script changed parameters after its last step
    checked: bool = False  # the script reads mesh.stopped
    update: dict[str, Any] | None = None  # samples of what the step changed


class Outcome(NamedTuple):
    """The result of a turn."""

    fields: dict[str, Any]  # attributes of the mesh
    changed: bool
    closed: bool
    failure: tuple[str, str] | None


class Follower:
    """The connection of a rank to rank 0."""

    def __init__(
        self,
        channels: Sequence[Channel],
        holdings: Holdings,
        save: Callable[[], list[archive.Section]],
        restore: Callable[[Stream], None],
    ) -> None:
        self._channel, self._handover = channels
        self._holdings, self._save, self._restore = holdings, save, restore
        self._sections: list[archive.Section] = []
        self._changed = threading.Condition()  # guards the next four
        self._arrival: Arrival | None = None
        self._outcome: Outcome | None = None
        self._in_turn = False
        self._error: Exception | None = None
        self._thread = threading.Thread(target=self._serve, name="starling", daemon=True)
        self._thread.start()

    def arrive(self, arrival: Arrival) -> None:
        """Leave the tensors to rank 0 until outcome has returned."""
        with self._changed:
            if self._outcome is None:  # else rank 0 has closed without this rank
                self._arrival = arrival
                self._changed.notify_all()

    def outcome(self, timeout: float) -> Outcome | None:
        """Wait for the end of the turn. If rank 0 does not begin it in time, stop answering and return None."""
        with self._changed:
            if not self._changed.wait_for(lambda: self._in_turn or self._outcome or self._error, timeout):
                self._channel.close()
                return None
            self._changed.wait_for(lambda: self._outcome or self._error)
            outcome, self._outcome = self._outcome, None
            if outcome is None and self._error:
                raise self._error
            return outcome

    def hand_over(self, arrival: Arrival, shards: Sequence[Slice]) -> None:
        """Send rank 0 what it will need after this process has exited.

        Waiting instead could hang: rank 0 may be in a collective that fails only when this process ends.
        """
        sections = {s.digest: s for s in self._save()} if arrival.call == "close" else {}
        shapes = [(t.name, t.dtype, shape_of(box)) for t, box, _ in shards]
        self._handover.send(tuple(arrival), [(s.digest, s.size) for s in sections.values()], shapes)
        for digest in self._handover.receive():
            self._handover.write(sections[digest].open())
        for tensor, held, _ in shards:
            for start in range(0, size_of(held), CHUNK):
                for box in boxes(shape_of(held), start, min(size_of(held), start + CHUNK)):
                    self._handover.write(self._holdings.read(tensor.name, box))

    def close(self) -> None:
        """Disconnect, and end the thread."""
        self._channel.close()
        self._handover.close()
        self._fail(RankLost("this rank has left its mesh"))
        self._thread.join()

    def _serve(self) -> None:
        try:
            while True:
                request, *arguments = self._channel.receive()
                getattr(self, f"_on_{request}")(*arguments)
        except RankLost as error:
            self._fail(error)
        except Exception as error:
            log.exception("this rank cannot answer rank 0")
            self._channel.close()
            self._handover.close()
            self._fail(error)

    def _fail(self, error: Exception) -> None:
        with self._changed:
            self._error = self._error or error
            self._changed.notify_all()

    def _on_wait(self, timeout: float) -> None:
        with self._changed:
            self._changed.wait_for(lambda: self._arrival or self._error, timeout)
            self._in_turn = True
            self._channel.send(*(self._arrival or Arrival("")))

    def _on_release(self, *outcome: Any) -> None:
        if Outcome(*outcome).changed and self._arrival is None:
            self._holdings.reshard()
        with self._changed:
            self._arrival, self._outcome, self._in_turn, self._sections = None, Outcome(*outcome), False, []
            self._changed.notify_all()

    def _on_read(self, pieces: list[tuple[str, Box]]) -> None:
        for name, box in pieces:
            self._channel.write(self._holdings.read(name, box))

    def _on_write(self, pieces: list[tuple[str, Box, int]]) -> None:
        for name, box, size in pieces:
            self._holdings.write(name, box, self._channel.read(size))

    def _on_buffers(self, file: bytes, donor: str, only: dict[str, str]) -> None:
        self._holdings.model.load_buffers(file, donor, only)

    def _on_save(self) -> None:
        self._sections = self._save()
        self._channel.send(*((s.digest, s.size) for s in self._sections))

    def _on_section(self, digest: str) -> None:
        self._channel.write(next(s for s in self._sections if s.digest == digest).open())

    def _on_restore(self, size: int) -> None:
        def chunks() -> Iterator[bytes]:
            for _, chunk in iter(self._channel.receive, ("end",)):
                yield chunk
            raise ConnectionResetError  # restore gets here only if rank 0 has lost the agent

        source = chunks()
        with suppress(ConnectionResetError):
            self._restore(Stream(size, source))
            for _ in source:
                pass
