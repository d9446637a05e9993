"""The script's side of a mesh: what a process records, and what it does before and after the agent's turn."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

from .._agent import archive
from .._agent.stream import Stream
from .._agent.zero import MasterPartition
from .._checks.watch import ModuleWatch, is_private, watch_of
from .._clock import kinds
from .._clock.clock import Clock
from .._clock.rates import Rates
from .._clock.resuming import LateSchedules
from .._clock.slowdown import Slowdown
from .._devices.late import Late
from .._exchange import Exchange
from .._hooks.signals import Termination
from ..model import Model
from ..state import State
from . import verification
from .decision import Decision
from .generators import Generators
from .member import Coverage, Loop, Member, Sharing
from .origin import Origin
from .result import Result
from .second_model import Succession
from .training import Training

if TYPE_CHECKING:  # they import PyTorch
    from .._averaging.copies import Copies
    from .._checks.fingerprints import Fingerprints
    from .._restore.unregistered import Unregistered


class Session:
    """The state of one Mesh in one process, from joining to the final model. It sends no messages."""

    def __init__(
        self,
        mesh: Member,
        model: Model,
        socket: str,
        agent_can_stop: Callable[[], bool],
        publish: Callable[[Mapping[str, Any]], None],
    ) -> None:
        """agent_can_stop decides whether SIGTERM is deferred. publish shows an answer of the agent to the script."""
        self.mesh, self.model, self.publish = mesh, model, publish
        self.address = socket  # of the agent; empty if the script trains alone
        self.stopped = ""  # why the run is over
        self.checked = False  # the script reads Mesh.stopped
        self.steps = 0  # of this peer in the run
        self.steps_read = False  # the script has read Mesh.steps
        self._schedules: LateSchedules | None = None
        self.late = Late(model)
        self.loss: Any = None  # from Mesh.log, for the next step
        self.optimized = False  # an optimizer or a trainer reports the steps
        self.closed = False
        self.replaced = False  # by a later mesh of this process
        self.process_trained = False  # in this run, also with an earlier mesh
        self.watch, self.result, self.generators = watch_of(model), Result(model), Generators(mesh)
        self.origin = Origin(self.watch)
        self.clock = Clock(Rates(self.late))
        self.decision = Decision(mesh, self.clock)
        self.training = Training(mesh)
        self.loop: Loop | None = None  # of starling.steps or starling.epochs, while it follows the clock
        self.succession = Succession(None, mesh)
        self.termination = Termination(agent_can_stop)
        self.exchange = Exchange()
        self.sharing: Sharing | None = None  # of the loop that has last offered a batch
        self.keeps_order = False  # all loaders must have the same order at all peers
        self.slowdown = Slowdown(mesh.rank)
        self.copies: Copies | None = None
        self.fingerprints: Fingerprints | None = None
        self.unregistered: Unregistered | None = None
        self.coverage: Coverage | None = None
        self._process = os.getpid()
        if socket and isinstance(self.watch, ModuleWatch):
            self._add_pytorch_parts(self.watch)

    def _add_pytorch_parts(self, watch: ModuleWatch) -> None:
        from .._averaging.copies import Copies
        from .._averaging.exchange import Averaging
        from .._checks.fingerprints import Fingerprints
        from .._restore.unregistered import Unregistered

        state = self.mesh.state
        self.copies = state._copies = Copies(watch.tensors())
        if not is_private(watch):  # checksums of the data have no noise
            self.fingerprints = Fingerprints(watch.module, state, self.late)
        self.unregistered = Unregistered(watch.module, state)
        self.exchange = Averaging(self.model, watch.module, self.copies, self.clock, self.late)

    @property
    def socket(self) -> str:
        """The address of the agent until the mesh is closed, and then empty."""
        return "" if self.closed else self.address

    @property
    def active(self) -> bool:
        """Whether the mesh has joined a run and is not closed."""
        return bool(self.mesh.peer) and not self.closed

    @property
    def ended(self) -> bool:
        """Whether the agent has stopped the run and accepts no other trainer."""
        return bool(self.stopped and self.result.path)

    @property
    def forked(self) -> bool:
        """Whether this process is a fork of the one that joined, such as a worker of a data loader."""
        return os.getpid() != self._process

    @property
    def is_scripted(self) -> bool:
        """Whether the current step is on the script's own batch. It then counts, whatever the optimizer does."""
        return self.sharing is not None and self.sharing.is_scripted

    @property
    def shares(self) -> bool:
        """Whether the latest step was on the script's own batch, which other peers may share."""
        return self.sharing is not None and self.sharing.offers and self.sharing.common

    def before_turn(self, steps: int) -> dict[str, Any]:
        """Prepare for the agent's turn, and return more fields for the step message."""
        if not self.active:
            return {}
        if self.loop is not None:
            self.loop.before_turn(steps)
        self.exchange.prepare_turn(steps, self.optimized)
        if not steps:
            return {}
        if self.clock.reading.clocked and self.clock.rate is None:
            self.clock.record_rate(self.clock.rates.largest(self.parts("param_groups")))
        on_device = self.late.transfers is not None  # a comparison would wait for it
        if self.clock.reading.clocked and not self.clock.length and (on_device or self.watch.changed()):
            self.clock.step_outside_loop(steps)
        if self._schedules is not None:
            self._schedules.step()
        elif self.steps_read and not self.process_trained and self.clock.reading.clocked and not self.clock.length:
            self._schedules = LateSchedules(self.parts("get_last_lr"), self.steps)
        if self.unregistered is not None:
            self.unregistered.step(steps, self.clock.length > 0, is_whole=self.training.position is not None)
        self.process_trained = True
        verification.count_step(self.mesh)
        self.succession.step()
        self.generators.step()
        if self.decision.ends_together and self.mesh.rank == 0:
            self.clock.compare_batches()
        if self.clock.skips:
            self._prepare_to_skip()
        if self.fingerprints is not None and self.sharing is not None and self.sharing.may_repeat_rows:
            self.fingerprints.batches.discard()
        fields = dict(self.fingerprints.step()) if self.fingerprints is not None and self.mesh.rank == 0 else {}
        if self.sharing is not None:
            fields.update(self.sharing.before_turn())
        else:
            self.training.diverge()
        return {**fields, **self.coverage.step()} if self.coverage is not None else fields

    def _prepare_to_skip(self) -> None:
        clock = self.clock
        for optimizer in self.parts("param_groups") if self.loop is None else self.loop.optimizers:
            clock.limit(kinds.limit_of(optimizer, clock.rate or 0, clock.step))
        if not self.shares:  # a peer that skips the script's own steps takes the state of another
            self.exchange.before_skip()

    def after_mix(self) -> None:
        """Check that the next step keeps the mix. In a process group, all ranks must have the mix by now."""
        goes_on = self.active and not self.stopped and not self.clock.reading.finished
        if goes_on and self.exchange.after_mix():
            self.update_copies()
            self.watch.mark()
            if self.loop is not None:
                self.loop.after_turn()

    def after_turn(self, changed: bool) -> bool:
        """Take note of the parameters that the agent has left, and return changed."""
        if changed:
            self.update_copies()
            if self.sharing is not None:
                self.sharing.after_change()
        self.training.after_turn(changed)
        self.exchange.after_turn()
        if self.coverage is not None:
            self.coverage.after_turn()
        self.watch.mark()
        if self.unregistered is not None:
            begins_anew = self.training.saved_position() == 0 and not self.clock.reading.diverted
            self.unregistered.after_turn(self.steps, self.process_trained, begins_anew)
        if self.loop is not None:
            self.loop.after_turn()
        if not self.stopped and not self.closed:
            self.termination.after_turn()
        return changed

    def named_parts(self) -> dict[str, Any]:
        """Return the objects that the script has added to its state."""
        state = self.mesh.state
        return state._parts if type(state) is State else {}

    def parts(self, attribute: str) -> list[Any]:
        """Return the objects that the script has added to its state and that have an attribute."""
        parts = self.named_parts().values()
        return [part.whole if isinstance(part, MasterPartition) else part for part in parts if hasattr(part, attribute)]

    def update_copies(self) -> None:
        """Apply the agent's changes to the copies of the parameters that an optimizer keeps."""
        if self.copies is not None:
            self.copies.follow()

    def forget_copies(self) -> None:
        """Prepare for a saved state, which replaces those copies."""
        if self.copies is not None:
            self.copies.forget()

    def save(self) -> Stream:
        """Return the state of this process. A script may replace Mesh.state by any object with save and restore."""
        state = self.mesh.state
        if type(state) is not State:
            return Stream.of(state.save())
        self._find_unregistered()
        return state.stream()

    def _find_unregistered(self) -> None:
        if self.unregistered is not None:
            self.unregistered.before_save()

    def sections(self) -> list[archive.Section]:
        """Return the state of this process as one rank of a group."""
        if type(self.mesh.state) is not State:
            return []
        self.update_copies()
        self._find_unregistered()
        return archive.sections(self.mesh.state._entries())

    def restore(self, saved: Stream) -> None:
        """Load a state into this process."""
        state = self.mesh.state
        if type(state) is State:
            state.restore_from(saved)
        else:
            state.restore(saved.read(len(saved)))
