"""The turns of a training loop and the agent beside it."""

from __future__ import annotations

import atexit
import logging
import math
import mmap
import os
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from types import TracebackType
from typing import Any, ClassVar, NamedTuple

from ._agent import archive
from ._agent.spans import spans_of
from ._agent.stream import Stream
from ._hooks.bytecode import caller_checks
from ._hooks.signals import Termination
from ._session.generators import Generators
from ._session.result import Result
from ._session.second_model import Succession, explaining, interactive
from ._session.stopping import Reason, Stopped
from ._session.watch import ModuleWatch, watch_of
from .link import MAX_BLOB, VERSION, Link, Refused
from .model import Model
from .state import State

log = logging.getLogger("starling")

SILENCE = 60.0  # seconds after which an agent that says nothing is gone
PAUSE = 1.0  # seconds between two looks for an agent that is gone
GRACE = 5.0  # seconds for which a loop that calls step may run on after the run is over
ONE_MODEL = (
    "another model or optimizer of this process is in the mesh: to train several, give starling.session one module with "
    "all of them, such as torch.nn.ModuleDict, and call step of its mesh after theirs; to leave with one, call close of "
    "its mesh"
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
    steps = 0  # of this peer in the run, those of earlier lives included
    rounds = 0  # mixes
    data = Data()
    stopped = Reason("_stopped", "_checked")  # why the run is over; empty: it goes on
    _stopped, _checked = "", False  # see Reason
    idle = False  # the agent still waits for the first step

    def __init__(self, model: Model, parameters: str = "", socket: str = "") -> None:
        """Join the mesh of the agent at socket, by default $STARLING_SOCKET; without one, train alone."""
        self.state = State(model)
        self._model = model
        self._parameters = parameters or model.parameters
        self._socket = socket or os.environ.get("STARLING_SOCKET", "")
        self._link: Link | None = None
        self._looked = 0.0
        self._loss: float | None = None
        self._process = os.getpid()
        self._replaced = self._waits = self._trains = False
        self._in_place = self._closing = self._finished = False
        self._address, self._previous = self._socket, Mesh.current
        self._process_trained = self._closed = self._has_last_turn = False
        self._deadline = math.inf
        self._watch, self._result, self._generators = watch_of(model), Result(model), Generators()
        self._succession = Succession(model, self._watch, self.ranks)
        self._termination = Termination(self._agent_can_stop)
        self._copies: Any = None
        self._fingerprints: Any = None
        if self._socket and isinstance(self._watch, ModuleWatch):
            from ._session.copies import Copies
            from ._session.fingerprints import Fingerprints

            self._copies = self.state._copies = Copies(self._watch.tensors())
            self._fingerprints = Fingerprints(self._watch.module, self.state)
        if Mesh.current is not None:
            with explaining(Mesh.current._model, model):
                Mesh.current._make_room(self)
        Mesh.current = self

    def open(self) -> Mesh:
        """Attach to the agent, if there is one."""
        previous, self._previous = self._previous, None
        if not self._socket:
            log.warning("no agent: this trains alone; to join a mesh: starling exec -- python3 train.py")
            return self
        if previous is not None and previous._address == self._address and previous._ended and not interactive():
            log.warning("the run is over (%s): the script ends instead of joining again", previous._stopped)
            raise Stopped
        self._succession = Succession(self._model, self._watch, self.ranks)
        if previous is not None and previous._address == self._address and previous._process_trained:
            self._succeed(previous)
        try:
            with explaining(previous._model if previous else None, self._model), self._succession.keeping_edits():
                self._attach(self._parameters)
                self._after_turn(changed=True)
            self.idle = not self._stopped
        except Refused:
            Mesh.current = previous
            raise
        except OSError as error:
            raise ConnectionError(
                f"no agent at STARLING_SOCKET={self._socket} ({error}): start it with starling up, "
                "or unset STARLING_SOCKET to train alone"
            ) from error
        if previous is not None and previous._address == self._address:
            previous._result.path = ""
            atexit.unregister(previous._close_at_exit)
        atexit.register(self._close_at_exit)
        self._termination.install()
        return self

    def step(self, loss: float | None = None) -> bool:
        """Tell of an optimizer step and its loss. True: the parameters are other ones now."""
        self.push(loss)
        return self.pull()

    def push(self, loss: float | None = None, steps: int = 1) -> None:
        """Do the first half of step. Until pull has returned, leave the parameters alone."""
        self.idle = False
        if self._replaced:
            raise Refused("model", ONE_MODEL)
        if self._stopped:
            return self._step_after_stop()
        fields = self._before_turn(steps)
        if self._link is not None and self._waits:  # somebody interrupted that, as in a notebook
            self._link.close()
            self._link, self._looked = None, -PAUSE
        if self._link is None and self._socket:
            self._look()
        if self._link is not None and not self._stopped:
            try:
                self._say_step(self._link, steps, self._loss if loss is None else loss, **fields)
            except OSError as error:
                self._lose(error)
        self._loss = None

    def pull(self) -> bool:
        """Do the second half of step."""
        if self._link is None or self._stopped:
            return False
        try:
            return self._after_turn(self._listen(self._link))
        except OSError as error:
            self._lose(error)
            return False
        except Refused as error:
            self.close(error)
            raise

    def log(self, **values: float) -> None:
        """Show figures in the agent's metrics, events and state. The loss goes with the next step."""
        finite = {name: float(v) for name, v in values.items() if math.isfinite(v)}
        self._loss = finite.pop("loss", self._loss)
        if self._link is not None and finite:
            with suppress(OSError):  # the next step will notice
                self._link.send("log", values=finite)

    def close(self, error: BaseException | None = None) -> None:
        """Say goodbye; error is what training ended with.

        Without an error the model receives the final average first, unless the script has changed it since the last step.
        """
        if isinstance(error, SystemExit) and not error.code:
            error = None
        link, self._link, self._socket, self.idle = self._link, None, "", False
        closed, self._closed = self._closed, True
        if closed or os.getpid() != self._process:
            return  # the connection of a fork is that of its parent
        self._generators.restore()
        if self._fingerprints is not None:
            self._fingerprints.batches.close()
        # A rerun that trains nothing may load "best" weights that are still the initial ones.
        if link is None or error is not None or self._waits or not self._process_trained:
            self._result.path = ""
        if link is not None:
            with closing(link), suppress(OSError):  # the agent may be gone already
                if not self._waits or isinstance(error, Refused):
                    self._leave(link, error)
        if not self._result.path:
            atexit.unregister(self._close_at_exit)
        self._termination.release(stopped=bool(self._stopped))

    # For code that connects an optimizer, a data loader or a trainer to a mesh.

    @property
    def active(self) -> bool:
        """Whether the mesh has joined a run and is not closed."""
        return bool(self.peer) and not self._closed

    @property
    def model(self) -> Model:
        """The tensors that the agent works on."""
        return self._model

    def before_step(self) -> bool:
        """Report whether an optimizer may step. After the run it may not, and the script may get Stopped."""
        if self._stopped:
            self._interrupt()
            return False
        self._watch.before_step()
        return True

    def after_step(self, optimizer: Any, loss: float | None = None) -> bool:
        """Like step, but count the step only if it has changed the parameters. A loss from log takes precedence."""
        if self.active and self._watch.skipped(optimizer):
            self.push(steps=0)  # the agent still gets its turn, so that it can stop the script
            return self.pull()
        return self.step(loss if self._loss is None else None)

    def separate_generators(self) -> None:
        """Give this peer its own random numbers now, instead of after the first step."""
        self._generators.separate(self.peer, self.steps)

    def declare_split(self, *datasets: Any) -> None:
        """Name the training and held-out sets before the first step, so that agents can compare the split."""
        if self._fingerprints is not None:
            self._fingerprints.datasets = list(datasets)

    def _leave(self, link: Link, error: BaseException | None) -> None:
        if not self._stopped and not isinstance(error, Refused):
            edited = error is None and self._edited()
            if error is None and not edited and not self._replaced and self._has_last_turn:
                self._last_turn(link)
            elif self._in_place and (self._mode != "shared" or edited):
                return self._abort(link)
            elif not edited:
                self._result.record()
        if not (self._closing and self._finished):
            self._result.submit()
        self._say_bye(link, error)

    def _close_at_exit(self) -> None:
        error = getattr(sys, "last_value", None)
        self.close(error)
        if error is None and os.getpid() == self._process:
            self._result.submit()

    @property
    def _ended(self) -> bool:
        """The agent has stopped the run and accepts no other trainer."""
        return bool(self._stopped and self._result.path)

    def _agent_can_stop(self) -> bool:
        """Report whether an agent can still save this script's state and end its loop."""
        if self._stopped or not self.active:
            return False
        return self.rank > 0 or (self._link is not None and not self._link.hung_up())

    def _edited(self) -> bool:
        return self._watch.changed()

    def _before_turn(self, steps: int) -> dict[str, int]:
        """Prepare for the agent's turn, and return more fields for the step message."""
        if not self.active:
            return {}
        if self._copies is not None:
            self._copies.before_turn()
        if not steps:
            return {}
        self._process_trained = True
        self._succession.step(self.steps)
        self._generators.step(self.peer, self.steps)
        return dict(self._fingerprints.step()) if self._fingerprints is not None and self.rank == 0 else {}

    def _after_turn(self, changed: bool) -> bool:
        if changed and self._copies is not None:
            self._copies.follow()
        self._watch.mark()
        if not self._stopped and not self._closed:
            self._termination.after_turn()
        return changed

    def _step_after_stop(self) -> None:
        """Let a short loop run out. The agent keeps its final model if a long one must be interrupted."""
        self._deadline = min(self._deadline, time.monotonic() + GRACE)
        if time.monotonic() > self._deadline or self.ranks > 1:  # ranks must leave at the same step
            try:
                self._interrupt()
            except Stopped:
                self._result.record()
                raise

    def _interrupt(self) -> None:
        """End a loop that would otherwise count steps that it has not trained."""
        self._checked = self._checked or caller_checks(self)
        if not self._checked:
            log.warning(
                "leaving the training loop after step %d; to run the code below it, break when mesh.stopped is set",
                self.steps,
            )
            raise Stopped

    def _abort(self, link: Link) -> None:
        """Let the agent save parameters that would end with this process."""
        self._closing = True
        try:
            if self._mode == "shared":
                with suppress(Refused):
                    Model.give(self._model)  # also parameters that were replaced, which a subclass refuses
            link.send("step", steps=0, last=True, abort=True)
            self._listen(link)
        except Exception as error:  # a failed device raises again, which must not hide the first error
            log.warning("the steps since the last checkpoint were not saved: %s", error)

    def _last_turn(self, link: Link) -> None:
        """Let the agent take the final average and write a checkpoint."""
        self._closing = True
        try:
            self._model.give()
            if self._copies is not None:
                self._copies.before_turn()
            link.send("step", steps=0, last=True)
            self._after_turn(self._listen(link))
        except (Refused, OSError) as error:
            self._result.path = ""
            log.warning("the model did not receive the final average: %s", error)
            if isinstance(error, OSError):
                raise

    def _say_bye(self, link: Link, error: BaseException | None) -> None:
        why = {"why": (str(error) or repr(error))[:200]} if error else {}
        if isinstance(error, Refused):
            why["code"] = error.code  # it would fail like this again
        blob = Stream.of() if self._has_last_turn and self._finished else self._save()
        given = False
        if error is None and not self._finished and not self._in_place:
            with suppress(RuntimeError):  # a model that was converted since is not the one of the mesh
                self._model.give()
                given = True  # the steps since the last mix count
                blob = Stream.of(self._blob(), blob)
        link.send("bye", blob, done=error is None, given=given, **why)

    def __enter__(self) -> Mesh:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> bool:
        self.close(error)
        return isinstance(error, Stopped)

    def _make_room(self, other: Mesh) -> None:
        """Leave the agent to another mesh of this process, as when a cell of a notebook runs again."""
        if self._link is None or self._socket != other._socket:
            return
        if self._model.tensors != other._model.tensors:
            raise Refused("model", ONE_MODEL)
        self._replaced = True
        self.close()

    def _succeed(self, previous: Mesh) -> None:
        """Take over from a mesh of this process that has trained in the same run."""
        self._process_trained = True
        if self._succession.compare(previous._succession):
            self._succession.edited = previous._edited() or previous._result.submit()
            if type(self.state) is type(previous.state) is State:
                self.state._inherit(previous.state)

    def _attach(self, parameters: str) -> None:
        tensors = [t._asdict() for t in self._model.tensors]
        hello = {"software": f"starling-python {self._model}", "pid": os.getpid()}
        hello.update(getattr(self._model, "describe", dict)())
        if self._trains:
            hello["resumed"] = self.steps
        in_place = parameters == "shared" or self._model.supports_spans
        link = Link.connect(self._socket, SILENCE)
        link.send("attach", version=VERSION, parameters=parameters, tensors=tensors, in_place=in_place, **hello)
        try:
            welcome, _ = link.read()
            self._memory = _memory(welcome)
        except Refused as error:
            link.close()
            if error.code != "memory" or parameters == "sent":
                raise
            log.warning("parameters go through the socket, which is slower: %s", error)
            return self._attach("sent")
        try:
            self._succession.check(strict="result" in welcome)
        except Refused as error:
            with closing(link):
                link.send("bye", done=False, code=error.code, why="the script has a second model")
            raise
        if hasattr(self._model, "introduce"):
            self._model.introduce(link, welcome)
        self._result.path = welcome.get("result", "") if self._model.supports_spans else ""
        self.run, self.peer, self.name = (welcome.get(key, "") for key in ("run", "peer", "name"))
        self.seed = welcome.get("seed", 0)
        self._mode = parameters
        self._in_place = welcome.get("in_place", False)
        self._has_last_turn = self._in_place or "result" in welcome
        offsets = welcome.get("offsets", ())  # none if the memory is a slot; give and take then copy nothing
        self._model.settle(self._memory, offsets, live=parameters == "shared")
        self._say_step(link, 0, None)
        self._listen(link)
        self._link = link

    def _say_step(self, link: Link, steps: int, loss: float | None, **fields: float) -> None:
        if self._mode == "shared" or self._in_place:
            self._model.give()
        if loss is not None and math.isfinite(loss):
            fields["loss"] = float(loss)
        self._waits = True
        link.send("step", self._blob() if link is not self._link else b"", steps=steps, **fields)

    def _listen(self, link: Link) -> bool:
        """Do what the agent asks for until it gives the turn back."""
        while True:
            body, blob = link.read(max(MAX_BLOB, len(self._memory)), self._offer_state)
            kind = body.get("kind")
            if kind in ("go", "changed", "stop"):
                return self._answered(body, blob)
            if kind == "give":
                self._model.give()
                link.send("given", self._blob())
            elif kind == "save":
                if self._copies is not None:
                    self._copies.follow()
                link.send("state", self._save())
            elif kind in ("read", "write"):
                self._transfer(link, body, blob)
            elif kind not in ("wait", "restore"):
                raise Refused("message", f"the agent says {kind!r}: upgrade this package")

    def _transfer(self, link: Link, body: dict[str, Any], blob: bytes) -> None:
        """Answer a read or write message."""
        if body["kind"] == "read":
            for span in spans_of(body):
                self._model.read_span(span, self._memory)
            link.send("given", memoryview(self._memory)[: body["bytes"]] if self._mode == "sent" else b"")
        else:
            self._memory[: len(blob)] = blob
            for span in spans_of(body):
                self._model.write_span(span, self._memory)
            link.send("taken")

    def _answered(self, body: dict[str, Any], blob: bytes) -> bool:
        self.steps, self.rounds = body["step"], body["round"]
        self._waits, self._trains = False, True
        if "data" in body:
            self.data = Data(**{{"pass": "pass_"}.get(k, k): v for k, v in body["data"].items() if k in DATA})
        self._notify()
        if body["kind"] == "go":
            return False
        if blob:
            self._memory[:] = blob
        self._model.take()
        self._finished = body["kind"] == "stop"
        if self._finished:
            self._result.record()
        if self._finished and not self._closing:  # after close, optimizers and samplers work as without an agent
            self._stopped = body.get("why") or "stopped"
            log.warning("the run is over (%s): the model is final", self._stopped)
        return True

    def _notify(self) -> None:
        for observer in Mesh.observers:
            observer(self)

    def _save(self) -> Stream:
        # A script may replace state by any object with save and restore.
        return self.state.stream() if type(self.state) is State else Stream.of(self.state.save())

    def _offer_state(self, state: Stream) -> None:
        if self._succession.keeps_state:
            return
        if self._link is not None or self._closing or not self._trains:  # else what is here is newer
            if self._copies is not None:
                self._copies.forget()
            self._restore(state)

    def _restore(self, state: Stream) -> Stream:
        """Load a state, and return it again for other processes."""
        if type(self.state) is State:
            return archive.encode(self.state.restore_from(state))
        blob = state.read(len(state))
        self.state.restore(blob)
        return Stream.of(blob)

    def _blob(self) -> Any:
        return self._memory if self._mode == "sent" and not self._in_place else b""

    def _lose(self, error: OSError) -> None:
        if self._link is not None:
            self._link.close()
        self._link, self._looked = None, time.monotonic()
        self._termination.deliver()
        log.warning("the agent is gone (%s): this trains alone until it is back", error)

    def _look(self) -> None:
        """Attach again if the agent is back."""
        if time.monotonic() < self._looked + PAUSE:
            return
        self._looked = time.monotonic()
        with suppress(OSError):
            self._attach(self._parameters)
            log.warning("the agent is back: this trains in the mesh again")


def _memory(welcome: dict[str, Any]) -> Any:
    """Map the memory that is shared with the agent, or make some to send parameters from."""
    if "path" not in welcome:
        return bytearray(welcome["bytes"])
    try:
        with open(welcome["path"], "r+b") as file:
            return mmap.mmap(file.fileno(), welcome["bytes"])
    except OSError as error:  # no common file system, as between containers
        raise Refused("memory", str(error)) from error
