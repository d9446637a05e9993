"""Answers the requests of rank 0 at another rank. Module remote is the other side.

A turn begins with the request "wait", which returns the follower's Arrival, and ends with "release". A thread answers,
so that rank 0 can also close the mesh while this rank's script is elsewhere, such as in a barrier. Under NCCL that
barrier blocks the device until rank 0 enters it too, so the thread then answers nothing that needs the device.
"""

from __future__ import annotations

import logging
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from .._agent import archive
from .._agent.stream import CHUNK, Stream
from .channel import Channel, RankLost, silence
from .division import Box, Slice, boxes, shape_of, size_of
from .local import Holdings

log = logging.getLogger("starling")

GRACE = 60.0  # seconds by which an answer may be late, because the script's thread or a device is busy


class Postponed(Exception):
    """The mesh stays open until the script ends, because rank 0 has tried to close it without some shards."""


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
        self._held: list[tuple[str, Box, int]] = []  # writes that wait in the file for the end of the turn
        self._file: Any = None
        self._absent = False  # from the current turn
        self._heard = time.monotonic()  # when the last request came
        self._changed = threading.Condition()  # guards the next five
        self._postponed = False
        self._arrival: Arrival | None = None
        self._outcome: Outcome | None = None
        self._in_turn = False
        self._error: Exception | None = None
        self._thread = threading.Thread(target=self._serve, name="starling", daemon=True)
        self._thread.start()

    def arrive(self, arrival: Arrival) -> None:
        """Leave the tensors to rank 0 until outcome has returned."""
        self._holdings.synchronise()
        with self._changed:
            if self._outcome is None:  # else rank 0 has closed without this rank
                self._arrival = arrival
                self._changed.notify_all()

    def outcome(self, timeout: float, may_postpone: bool = False) -> Outcome | None:
        """Wait for the end of the turn. If rank 0 does not begin it in time, stop answering and return None."""
        begin_by = time.monotonic() + timeout
        patience = self._channel.patience + GRACE  # rank 0 may be waiting for a third rank, and then names it
        with self._changed:
            while self._outcome is None:
                if self._error:
                    raise self._error
                if may_postpone and self._postponed and not self._in_turn:
                    self._arrival = None
                    raise Postponed
                left = (self._heard + patience if self._in_turn else begin_by) - time.monotonic()
                if left <= 0:
                    self._channel.close()
                    if self._in_turn:
                        raise RankLost(silence(0, patience))
                    return None
                self._changed.wait(left)
            outcome, self._outcome = self._outcome, None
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
        pieces = (
            (tensor.name, box)
            for tensor, held, _ in shards
            for start in range(0, size_of(held), CHUNK)
            for box in boxes(shape_of(held), start, min(size_of(held), start + CHUNK))
        )
        for data in self._holdings.read_all(pieces):
            self._handover.write(data)

    def close(self) -> None:
        """Disconnect, and end the thread."""
        self._channel.close()
        self._handover.close()
        self._fail(RankLost("this rank has left the run"))
        self._thread.join(GRACE)  # it may be waiting for a blocked device

    def _serve(self) -> None:
        try:
            while True:
                request, *arguments = self._channel.receive(timeout=None)
                self._heard = time.monotonic()
                with self._holdings.as_script():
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
            self._in_turn, self._absent, self._heard = True, self._arrival is None, time.monotonic()
            self._channel.send(*(self._arrival or Arrival("")))

    def _on_alive(self) -> None:
        """Do nothing: every request shows that rank 0 is alive."""

    def _on_ready(self, timeout: float) -> None:
        """Tell whether rank 0 may ask for what is on the device."""
        self._channel.send(not self._holdings.devices or not self._absent and self._holdings.becomes_idle(timeout))

    def _on_postpone(self) -> None:
        with self._changed:
            self._postponed, self._in_turn = True, False
            self._changed.notify_all()

    def _on_release(self, *outcome: Any) -> None:
        if self._file is not None:
            with self._file as file:
                file.seek(0)
                self._holdings.write_all((name, box, bytearray(file.read(size))) for name, box, size in self._held)
            self._file, self._held = None, []
        if Outcome(*outcome).changed and self._arrival is None:
            self._holdings.reshard()
        with self._changed:
            self._arrival, self._outcome, self._in_turn, self._sections = None, Outcome(*outcome), False, []
            self._changed.notify_all()

    def _on_read(self, pieces: list[tuple[str, Box]]) -> None:
        for data in self._holdings.read_all(pieces):
            self._channel.write(data)

    def _on_write(self, pieces: list[tuple[str, Box, int]]) -> None:
        if not (self._absent and self._holdings.devices):
            return self._holdings.write_all((name, box, self._channel.read(size)) for name, box, size in pieces)
        self._file = self._file or tempfile.TemporaryFile()  # noqa: SIM115 (release closes it)
        self._file.writelines(self._channel.stream(sum(size for *_, size in pieces)))
        self._held += pieces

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
