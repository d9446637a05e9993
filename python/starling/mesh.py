"""The turns of a training loop and the agent beside it."""

from __future__ import annotations

import atexit
import logging
import math
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, suppress
from types import TracebackType
from typing import Any, ClassVar, NamedTuple, cast

from ._agent import gate
from ._clock.overhead import overhead
from ._clock.resuming import StepCount
from ._hooks.bytecode import caller_checks
from ._session import own_agent
from ._session.connection import Connection
from ._session.processes import importing_main
from ._session.second_model import Succession, explaining, interactive
from ._session.session import Session
from ._session.stopping import Reason, Stopped, explain
from .link import Refused
from .model import Model
from .state import State

log = logging.getLogger("starling")

SILENCE = 60.0  # seconds after which an agent that says nothing is gone
PAUSE = 1.0  # seconds between two looks for an agent that is gone
GRACE = 5.0  # seconds for which a loop that calls step may run on after the run is over
ONE_MODEL = (
    "another model or optimizer of this process is in the run: to train several, give starling.session one module with "
    "all of them, such as torch.nn.ModuleDict, and call step of its mesh after theirs; to leave with one, call close of "
    "its mesh"
)
CAPTURED = (
    "this step is being captured in a CUDA graph, whose replays would never reach Starling: use starling.session and "
    "mesh.state.add(optimizer=optimizer) instead of starling.wrap, and call mesh.step() after each replay, outside it"
)


class Data(NamedTuple):
    """This peer's part of data that all peers have."""

    shards: Sequence[int] = (0,)
    of: int = 1
    batch: float = 1.0  # size of a batch, as a multiple of the usual
    pass_: int = 0  # over all shards, where peers take one after another
    skip: Sequence[int] = ()  # samples that were trained of each shard before it came here


DATA = ("shards", "of", "batch", "pass", "skip")


class Mesh:
    """A model that is trained here and mixed with those of other peers.

    After every optimizer step call step. Use it in a with statement, or call close at the end.
    """

    current: ClassVar[Mesh | None] = None  # the last one of this process
    observers: ClassVar[list[Callable[[Mesh], None]]] = []  # called after each turn of any mesh

    run = peer = name = ""
    seed = 0
    rank, ranks = 0, 1  # of this process in a group that is one peer
    steps = cast(int, StepCount())  # of this peer in the run, those of earlier lives included
    rounds = 0  # mixes
    data = Data()
    stopped = Reason()  # why the run is over; empty: it goes on
    idle = False  # the agent still waits for the first step

    def __init__(self, model: Model, parameters: str = "", socket: str = "") -> None:
        """Join the mesh of the agent at socket, by default $STARLING_SOCKET; without one, train alone."""
        self.state = State(model)
        socket = "" if importing_main() else socket or own_agent.address()
        if socket and self.ranks == 1 and gate.has_finished():
            gate.skip()
        # These two are the interface for Group and for the package's other parts. Scripts do not use them.
        self.session: Session = Session(self, model, socket, self._agent_can_stop, self._publish)
        self.connection = Connection(self.session, parameters or model.parameters)
        self._looked = 0.0
        self._previous = Mesh.current
        self._deadline = math.inf
        if Mesh.current is not None:
            with explaining(Mesh.current, self):
                Mesh.current._make_room(self)
        Mesh.current = self

    def open(self) -> Mesh:
        """Attach to the agent, if there is one."""
        previous, self._previous = self._previous, None
        if not self.session.socket:
            if not importing_main():
                log.warning(
                    "no agent: this trains alone; to join a run, call starling.start() first, or run "
                    "starling exec -- python3 train.py"
                )
            return self
        same_agent = previous is not None and previous.session.address == self.session.address
        if previous is not None and same_agent and previous.session.ended and not interactive():
            why = explain(previous.session.stopped)
            log.warning("the run is over (%s): the script ends instead of joining again", why)
            raise Stopped
        if previous is not None and same_agent:
            self.session.clock.continue_from(previous.session.clock)
            self.session.training.counts.load_state_dict(previous.session.training.counts.state_dict())
        self.session.succession = Succession(previous, self)
        own = own_agent.at(self.session.address)
        try:
            with explaining(previous, self), self.session.succession.keeping_edits(), self.session.origin.joining():
                self.connection.attach(SILENCE)
                self.session.after_turn(changed=True)
            self.idle = not self.session.stopped
        except Refused as error:
            Mesh.current = previous
            if own is not None and error.code == "stopped":
                raise own.ended(error) from error
            if own is not None:
                error.args = (own_agent.reword(str(error)),)
            elif error.code == "stopped":  # the agent says why
                raise SystemExit(f"starling: {error}") from None
            raise
        except OSError as error:
            if own is not None:
                raise own.ended(error) from error
            raise ConnectionError(
                f"no agent at STARLING_SOCKET={self.session.socket} ({error}): start it with starling up, "
                "or unset STARLING_SOCKET to train alone"
            ) from error
        if previous is not None and same_agent:
            previous.session.result.path = ""
            atexit.unregister(previous._close_at_exit)
        atexit.register(self._close_at_exit)
        if own is not None:
            own.leave = self._leave
        self.session.termination.install()
        return self

    def step(self, loss: float | None = None) -> bool:
        """Tell of an optimizer step and its loss. True: the parameters are other ones now."""
        self.push(loss)
        return self.pull()

    def push(self, loss: float | None = None, steps: int = 1) -> None:
        """Do the first half of step. Until pull has returned, leave the parameters alone."""
        with overhead:
            self._push(loss, steps)

    def _push(self, loss: float | None, steps: int) -> None:
        self.idle = False
        if self.session.replaced:
            raise Refused("model", ONE_MODEL)
        if self.session.stopped:
            return self._step_after_stop()
        if self.active and self.session.late.is_capturing():
            raise Refused("model", CAPTURED)
        self.session.slowdown.end_step()
        steps = max(steps, int(self.session.is_scripted))
        if self.session.sharing is not None and self.session.sharing.loads:
            loss = self.session.loss = None
        try:
            fields = self.session.before_turn(steps)
        except Refused as error:
            self.close(error)
            raise
        steps = self.session.training.before_turn(steps)
        if self.session.clock.reading.finished:
            return None
        if self.connection.link is not None and self.connection.waits:  # somebody interrupted that, as in a notebook
            self.connection.drop()
            self._looked = -PAUSE
        if self.connection.link is None and self.session.socket:
            self._look()
        link = self.connection.link
        if link is not None and not self.session.stopped:
            try:
                self.connection.send_step(link, steps, self.session.loss if loss is None else loss, **fields)
            except OSError as error:
                self._lose(error)
        self.session.loss = None

    def pull(self) -> bool:
        """Do the second half of step."""
        with overhead:
            return self._pull()

    def _pull(self) -> bool:
        if self.connection.link is None or self.session.stopped:
            return False
        try:
            changed = self.session.after_turn(self.connection.listen(self.connection.link))
            if self.session.clock.reading.finished:
                self.connection.rest(self.connection.link)
            elif changed and self.ranks == 1:
                self.session.after_mix()
            self.session.slowdown.begin_step()
            return changed
        except OSError as error:
            self.connection.take_unreported()
            self._lose(error)
            return False
        except Refused as error:
            self.close(error)
            raise

    def log(self, **values: float) -> None:
        """Show figures in the agent's metrics, events and state. The loss goes with the next step."""
        if "loss" in values:
            self.session.loss = self.session.late.hold(values.pop("loss"))
        if self.connection.link is not None:
            for name, value in values.items():
                self.session.late.add_figure(name, value)
            with suppress(OSError):  # the next step will notice
                self.connection.send_figures(self.connection.link)

    def close(self, error: BaseException | None = None) -> None:
        """Say goodbye; error is what training ended with.

        Without an error the model receives the final average first, unless the script has changed it since the last step.
        """
        if isinstance(error, SystemExit) and not error.code:
            error = None
        link, self.connection.link, self.idle = self.connection.link, None, False
        closed, self.session.closed = self.session.closed, True
        self.session.decision.enforce()
        if closed or self.session.forked:
            return  # the connection of a fork is that of its parent
        self.connection.close_reader()
        if self.session.sharing is not None:
            self.session.sharing.close()
        self.session.generators.restore()
        if self.session.fingerprints is not None:
            self.session.fingerprints.batches.close()
        # A rerun that trains nothing may load "best" weights that are still the initial ones.
        lost = link is None and not self.connection.resting
        if lost or error is not None or self.connection.waits or not self.session.process_trained:
            self.session.result.path = ""
        if link is not None:
            with closing(link), suppress(OSError):  # the agent may be gone already
                if not self.connection.waits or isinstance(error, Refused):
                    self.connection.leave(link, error)
        if not self.session.result.path:
            atexit.unregister(self._close_at_exit)
        self.session.termination.release(stopped=bool(self.session.stopped))

    # For code that connects an optimizer, a data loader or a trainer to a mesh.

    @property
    def active(self) -> bool:
        """Whether the mesh has joined a run and is not closed."""
        return self.session.active

    @property
    def model(self) -> Model:
        """The tensors that the agent works on."""
        return self.session.model

    def before_step(self) -> bool:
        """Report whether an optimizer may step. After the run it may not, and the script may get Stopped."""
        if self.session.stopped:
            self._interrupt()
            return False
        self.session.optimized = True
        self.session.watch.before_step()
        return True

    def after_step(self, optimizer: Any, loss: float | None = None) -> bool:
        """Like step, but count the step only if it has changed the parameters. A loss from log takes precedence."""
        overflow = getattr(optimizer, "found_inf", None)  # GradScaler tells a fused optimizer of it
        if self.active and (self.session.late.is_skipped(overflow) or self.session.watch.skipped(optimizer)):
            self.push(steps=0)  # the agent still gets its turn, so that it can stop the script
            return self.pull()
        return self.step(loss if self.session.loss is None else None)

    def separate_generators(self) -> None:
        """Give this peer its own random numbers now, instead of after the first step."""
        self.session.generators.separate()

    def declare_split(self, *datasets: Any) -> None:
        """Name the training and held-out sets before the first step, so that agents can compare the split."""
        if self.session.fingerprints is not None:
            self.session.fingerprints.datasets = list(datasets)

    def notify(self) -> None:
        """Call the observers, as after a turn."""
        for observer in Mesh.observers:
            observer(self)

    def _close_at_exit(self) -> None:
        error = getattr(sys, "last_value", None)
        self.close(error)
        if error is None and not self.session.forked:
            self.session.result.submit()

    def _leave(self) -> None:
        """Hand over everything now, because the agent ends before this process."""
        self.close()
        self.session.result.submit()
        self.session.result.path = ""
        atexit.unregister(self._close_at_exit)

    def _agent_can_stop(self) -> bool:
        """Report, after SIGTERM, whether an agent can still save this script's state and end its loop."""
        if self.session.stopped or not self.active:
            return False
        if (own := own_agent.at(self.session.address)) is not None:
            own.release()  # the signal may not reach it, and a container would end it with this process
        return self.rank > 0 or (self.connection.link is not None and not self.connection.link.hung_up())

    def _step_after_stop(self) -> None:
        """Let a short loop run out. The agent keeps its final model if a long one must be interrupted."""
        self._deadline = min(self._deadline, time.monotonic() + GRACE)
        if time.monotonic() > self._deadline or self.ranks > 1:  # ranks must leave at the same step
            try:
                self._interrupt()
            except Stopped:
                self.session.result.record()
                raise

    def _interrupt(self) -> None:
        """End a loop that would otherwise count steps that it has not trained."""
        self.session.checked = self.session.checked or caller_checks(self)
        if not self.session.checked:
            log.warning(
                "leaving the training loop after step %d; to run the code below it, break when mesh.stopped is set",
                self.steps,
            )
            raise Stopped

    def __enter__(self) -> Mesh:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> bool:
        self.close(error)
        return isinstance(error, Stopped)

    def _make_room(self, other: Mesh) -> None:
        """Leave the agent to another mesh of this process, as when a cell of a notebook runs again."""
        if not self.connection.attached or self.session.socket != other.session.socket:
            return
        if self.model.tensors != other.model.tensors:
            raise Refused("model", ONE_MODEL)
        self.session.replaced = True
        self.close()

    def _publish(self, body: Mapping[str, Any]) -> None:
        self.steps, self.rounds = body["step"], body["round"]
        if "data" in body:
            self.data = Data(**{{"pass": "pass_"}.get(k, k): v for k, v in body["data"].items() if k in DATA})
        self.notify()

    def _lose(self, error: OSError) -> None:
        self.connection.drop()
        self._looked = time.monotonic()
        self.session.termination.deliver()
        log.warning("the agent is gone (%s): this trains alone until it is back", error)

    def _look(self) -> None:
        """Attach again if the agent is back."""
        if time.monotonic() < self._looked + PAUSE and not self.connection.resting:
            return
        self._looked = time.monotonic()
        with suppress(OSError):
            resting, self.connection.resting = self.connection.resting, False
            self.session.succession.edited = resting and self.connection.edited()
            with self.session.succession.keeping_edits():
                self.connection.attach(SILENCE)
            self.session.update_copies()  # the next turn may report no change
            if not resting:
                log.warning("the agent is back: this trains with the other peers again")
