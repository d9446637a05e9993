"""The connection of a process group to its agent. Rank 0 holds the link, and saves and restores all ranks."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from typing import Any, cast

from .._agent import archive
from .._agent.spans import Span, spans_of
from .._agent.stream import Stream
from .._session.connection import Connection
from .._session.session import Session
from ..link import Link
from ..state import State
from .combined import Combined
from .follower import Arrival
from .remote import Remote

PULSE = 1.0  # seconds between two signs of life to the other ranks, during a long turn


class RelayingLink:
    """A link that tells the other ranks that the agent still talks to rank 0. Joining may take hours."""

    def __init__(self, link: Link, remotes: list[Remote]) -> None:
        self._link, self._remotes, self._told = link, remotes, time.monotonic()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._link, name)

    def read(self, *arguments: Any) -> tuple[dict[str, Any], bytes]:
        """Return the agent's next message."""
        message = self._link.read(*arguments)
        if time.monotonic() > self._told + PULSE:
            self._told = time.monotonic()
            for remote in self._remotes:
                remote.send("alive")
        return message


class GroupConnection(Connection):
    """Also records what the other ranks bring to a turn, and what they must receive after it."""

    def __init__(self, session: Session, parameters: str, combined: Combined, join: Callable[[], None] | None) -> None:
        """join is None at rank 0. The other ranks call it instead of attaching."""
        super().__init__(session, parameters)
        self.arrivals: list[Arrival] | None = None  # of the other ranks, during a turn
        self.changes: list[Span] | None = None  # since the last broadcast; None: the whole model
        self._combined, self._join = combined, join

    @property
    def attached(self) -> bool:
        return self.session.active  # all ranks must agree, although only one has a link

    def attach(self, silence: float) -> None:
        if self._join is None:
            super().attach(silence)
        else:
            self._join()

    def edited(self) -> bool:
        return super().edited() or any(arrival.edited for arrival in self.arrivals or ())

    def listen(self, link: Link) -> bool:
        try:
            return super().listen(cast(Link, RelayingLink(link, self._combined.remotes)))
        except BaseException:
            self.changes = None  # the agent may have written spans that it did not report
            raise

    def answered(self, body: dict[str, Any], blob: bytes) -> bool:
        changed = super().answered(body, blob)
        if changed and self.changes is not None:
            self.changes = self.changes + spans_of(body) if self.in_place else None
        return changed

    def save(self) -> Stream:
        remotes, replicated, copies = self._combined.remotes, self._combined.division.replicated, self.session.copies
        if type(self.session.mesh.state) is not State or not remotes:
            return super().save()
        if replicated and copies is not None and copies.pending:
            self._combined.broadcast(None)  # the other ranks' optimizers must follow this turn before they are saved
        for remote in self._readable():
            remote.send("save")
        own = self.session.sections()
        return archive.join([own, *(own if not r.readable and replicated else r.sections() for r in remotes)])

    def _readable(self) -> list[Remote]:
        return [remote for remote in self._combined.remotes if remote.readable]

    def load_buffers(self, file: bytes, donor: str) -> None:
        previous = self.session.model.load_buffers(file, donor)
        for remote in self._readable() if previous else ():
            remote.send("buffers", file, donor, previous)  # a buffer that differs between the ranks stays as it is

    def restore(self, state: Stream) -> None:
        remotes = self._readable()

        def forwarded() -> Iterator[Any]:
            for chunk in state:
                for remote in remotes:
                    remote.send("chunk", bytes(chunk))
                yield chunk

        for remote in remotes:
            remote.send("restore", len(state))
        copy = Stream(len(state), forwarded())
        try:
            super().restore(copy)
            copy.drain()
        finally:
            for remote in remotes:
                remote.send("end")
