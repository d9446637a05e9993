"""Leaves it to the speaker when training ends early, and with which model."""

from __future__ import annotations

import copy
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from .._agent import board
from .._clock.clock import Clock
from ..model import Model
from .member import Member


class Values:
    """A copy of a model's tensors in the host's memory."""

    def __init__(self, model: Model) -> None:
        self._model = model
        tensors = map(model.read, range(len(model.tensors)))
        self._values: list[Any] = [t.to("cpu", copy=True) if hasattr(t, "to") else copy.copy(t) for t in tensors]

    def restore(self) -> None:
        """Write the copy to the model."""
        for i, value in enumerate(self._values):
            try:
                self._model.copy(self._model.read(i), value)
            except TypeError:  # an immutable array
                self._model.write(i, value)


class Decision:
    """One session's part in the decisions of the run."""

    def __init__(self, mesh: Member, clock: Clock) -> None:
        self._mesh = mesh
        self._clock = clock
        self._chosen: Values | None = None  # by the speaker, at another peer

    @property
    def ends_together(self) -> bool:
        """Whether the agent needs a last turn, even after the script has loaded other weights."""
        return board.exists() and self._clock.declares_total

    @property
    def applies(self) -> bool:
        """Whether the speaker decides for this loop. The ranks of a group might get different answers."""
        return self.ends_together and self._mesh.ranks == 1

    def defers(self) -> bool:
        """Report whether this peer should leave an evaluation, and what follows from it, to the speaker."""
        session = self._mesh.session
        if not self.applies or not session.active or session.stopped or self._clock.step >= self._clock.length:
            return False
        if session.shares:  # it has the speaker's model, so it decides alike, and a peer may need its state
            return False
        reply = board.ask(read=[self._key])
        return not reply.speaks and not reply.notes

    @property
    def _key(self) -> str:
        """The note that the speaker has left this loop. Its agent does not stop a peer that has another total."""
        return f"left/{Clock.loops}"

    @contextmanager
    def leaving(self, edited: bool) -> Iterator[None]:
        """Surround the last turn. The speaker keeps its edits, also if the others have just reached the total.

        So does a peer that has had the speaker's state, unless the speaker's model arrives.
        """
        session = self._mesh.session
        session.training.has_left = self.applies
        speaks = self.applies and board.ask().speaks
        if speaks:
            board.post(self._key, True, version=1)
        edits_alike = self.applies and bool(session.training.position)
        own = Values(self._mesh.model) if edited and (speaks or edits_alike) else None
        yield
        if own is not None and self._chosen is None:
            own.restore()

    def hear(self, final: bool) -> None:
        """Take note of new parameters from the agent."""
        self._chosen = None
        if final and self.applies:
            reply = board.ask()
            if reply.early and not reply.speaks:
                self._chosen = Values(self._mesh.model)

    def enforce(self) -> None:
        """Return to the speaker's model if the script has since loaded this peer's own best one."""
        session = self._mesh.session
        if self._chosen is not None and not session.forked and session.watch.changed():
            with suppress(AttributeError, RuntimeError):  # the script has taken the model apart
                self._chosen.restore()
                session.watch.mark()
