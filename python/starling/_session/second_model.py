"""Decides what happens when a process begins a second model: by joining the agent again, or by reinitialising."""

from __future__ import annotations

import logging
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from ..link import Refused
from ..state import State
from .decision import Values
from .member import Member
from .result import checksums

log = logging.getLogger("starling")

SECOND_MODEL = (
    "this script has already trained another model in this run, and the second model would inherit its weights. "
    "For folds or trials, start the script once for each, with starling exec --fresh --run NAME. "
    "To continue from saved weights, load them into the first model"
)
SETTLING_STEPS = 8  # of a session, in which a script may load weights, and a step may be as large as the weights


class Succession:
    """The relation between the model of a new mesh and that of the process's previous one."""

    def __init__(self, previous: Member | None, mesh: Member) -> None:
        self.other_model = self.edited = self._continues = False
        self.keeps_state = False  # the script's optimizers are current, or new on purpose
        self._mesh = mesh
        self._steps, self._warned = 0, False
        self._reset_at: Any = None  # on a device: the last step after which the model was reset, or 0
        if previous is None or previous.session.address != mesh.session.address or not previous.session.process_trained:
            return
        mesh.session.process_trained = True
        self.other_model = not _same_model(previous, mesh)
        if not self.other_model:
            self._continues = True
            self.edited = previous.connection.edited() or previous.session.result.submit()
            if type(mesh.state) is type(previous.state) is State:
                mesh.state._inherit(previous.state)

    def check(self, strict: bool) -> None:
        """Refuse another model. A notebook only gets a warning, because rerunning a cell creates the model again."""
        self.keeps_state = self.edited or (self._continues and strict and not interactive())
        if not self.other_model:
            return
        if strict and not interactive():
            raise Refused("model", SECOND_MODEL)
        self.other_model = False
        if strict:
            log.warning("this model continues from the earlier model of the run; to start anew, use --fresh")

    def step(self) -> None:
        """Warn, once, if the script has reinitialised its model since the last step."""
        self._steps += 1
        session = self._mesh.session
        if self._steps <= SETTLING_STEPS or self._warned:
            return
        if session.watch.was_reset():
            self._warn(session.steps)
        elif (reset := session.watch.reset_on_device()) is not None:
            step = reset * session.steps
            self._reset_at = step if self._reset_at is None else step.maximum(self._reset_at.to(step.device))
            session.late.tensor("reset", self._reset_at, self._warn)

    def _warn(self, step: Any) -> None:
        if step and not self._warned:
            self._warned = True
            log.warning(
                "the script has reinitialised or replaced its weights after step %d, but other peers bring the earlier "
                "model back; for an independent fold or trial, use starling exec --fresh --run NAME",
                step,
            )

    @contextmanager
    def keeping_edits(self) -> Iterator[None]:
        """Keep values that the script set between two sessions, which attaching would overwrite."""
        kept = None
        if self.edited and self._mesh.ranks > 1:
            log.warning("the run's weights replace those that the script loaded: load them after joining instead")
        elif self.edited:
            log.warning(
                "the script changed its weights since it last trained and keeps them, but other peers may still bring "
                "the earlier model back; for an independent fold or trial, use starling exec --fresh --run NAME"
            )
            kept = Values(self._mesh.model)
        yield
        self.edited = self.keeps_state = self._continues = False
        if kept is not None:
            kept.restore()


@contextmanager
def explaining(previous: Member | None, mesh: Member) -> Iterator[None]:
    """Replace the refusal of a model by a more exact one, if the script has only frozen or unfrozen layers."""
    try:
        yield
    except Refused as error:
        before, now = (getattr(m.model, "_own", m.model) for m in (previous or mesh, mesh))
        if error.code == "model" and type(before) is type(now) and hasattr(before, "check_successor"):
            before.check_successor(now)
        raise


def interactive() -> bool:
    """Report whether this process is a notebook or a prompt."""
    return hasattr(sys, "ps1")  # IPython sets it too


def _same_model(previous: Member, mesh: Member) -> bool:
    """Report whether the models consist of the same tensors, or of equal ones."""
    with suppress(AttributeError, RuntimeError):  # the previous model may have been taken apart
        before, now = previous.session.watch.parts(), mesh.session.watch.parts()
        if len(before) == len(now) and all(a is b for a, b in zip(before, now)):
            return True
        if previous.model.tensors == mesh.model.tensors and mesh.model.supports_spans and mesh.ranks == 1:
            return checksums(previous.model) == checksums(mesh.model)
    return False
