"""The turns of a training loop and the agent beside it."""

from __future__ import annotations

import atexit
import logging
import math
import mmap
import os
import sys
import time
from collections.abc import Sequence
from contextlib import closing, suppress
from types import TracebackType
from typing import Any, ClassVar, NamedTuple

from . import archive
from .link import MAX_BLOB, VERSION, Link, Refused
from .model import Model
from .spans import spans_of
from .state import State
from .stream import Stream

log = logging.getLogger("starling")

SILENCE = 60.0  # seconds after which an agent that says nothing is gone
PAUSE = 1.0  # seconds between two looks for an agent that is gone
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

    run = peer = name = ""
    seed = 0
    rank, ranks = 0, 1  # of this process in a group that is one peer
    steps = 0  # of this peer in the run, those of earlier lives included
    rounds = 0  # mixes
    data = Data()
    stopped = ""  # why the run is over; empty: it goes on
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
        if Mesh.current is not None:
            Mesh.current._make_room(self)
        Mesh.current = self

    def open(self) -> Mesh:
        """Attach to the agent, if there is one."""
        if not self._socket:
            log.warning("no agent: this trains alone; to join a mesh: starling exec -- python3 train.py")
            return self
        try:
            self._attach(self._parameters)
            self.idle = not self.stopped
        except OSError as error:
            raise ConnectionError(
                f"no agent at STARLING_SOCKET={self._socket} ({error}): start it with starling up, "
                "or unset STARLING_SOCKET to train alone"
            ) from error
        atexit.register(self._close_at_exit)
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
        if self._link is not None and self._waits:  # somebody interrupted that, as in a notebook
            self._link.close()
            self._link, self._looked = None, -PAUSE
        if self._link is None and self._socket and not self.stopped:
            self._look()
        if self._link is not None:
            try:
                self._say_step(self._link, steps, self._loss if loss is None else loss)
            except OSError as error:
                self._lose(error)
        self._loss = None

    def pull(self) -> bool:
        """Do the second half of step."""
        if self._link is None:
            return False
        try:
            return self._listen(self._link)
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

        Without an error, a model that is trained in place receives the final average first.
        """
        link, self._link, self._socket, self.idle = self._link, None, "", False
        atexit.unregister(self._close_at_exit)
        if link is None or os.getpid() != self._process:
            return  # the connection of a fork is that of its parent
        if self._waits and not isinstance(error, Refused):
            return link.close()
        with closing(link), suppress(OSError):  # the agent may be gone already
            if self._in_place and not self.stopped and not isinstance(error, Refused):
                if error is None and not self._replaced:
                    self._last_turn(link)
                elif self._mode != "shared":
                    return self._abort(link)
            self._say_bye(link, error)

    def _close_at_exit(self) -> None:
        self.close(getattr(sys, "last_value", None))

    def _abort(self, link: Link) -> None:
        """Let the agent save parameters that would end with this process."""
        self._closing = True
        try:
            link.send("step", steps=0, last=True, abort=True)
            self._listen(link)
        except Exception as error:  # a failed device raises again, which must not hide the first error
            log.warning("the steps since the last checkpoint were not saved: %s", error)

    def _last_turn(self, link: Link) -> None:
        """Let the agent take the final average and write a checkpoint."""
        self._closing = True
        try:
            self._model.give()
            link.send("step", steps=0, last=True)
            self._listen(link)
        except (Refused, OSError) as error:
            log.warning("the model did not receive the final average: %s", error)
            if isinstance(error, OSError):
                raise

    def _say_bye(self, link: Link, error: BaseException | None) -> None:
        why = {"why": (str(error) or repr(error))[:200]} if error else {}
        if isinstance(error, Refused):
            why["code"] = error.code  # it would fail like this again
        blob = Stream.of() if self._in_place and self._finished else self._save()
        given = False
        if error is None and not self.stopped and not self._in_place:
            with suppress(RuntimeError):  # a model that was converted since is not the one of the mesh
                self._model.give()
                given = True  # the steps since the last mix count
                blob = Stream.of(self._blob(), blob)
        link.send("bye", blob, done=error is None, given=given, **why)

    def __enter__(self) -> Mesh:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self.close(error)

    def _make_room(self, other: Mesh) -> None:
        """Leave the agent to another mesh of this process, as when a cell of a notebook runs again."""
        if self._link is None or self._socket != other._socket:
            return
        if self._model.tensors != other._model.tensors:
            raise Refused("model", ONE_MODEL)
        self._replaced = True
        self.close()

    def _attach(self, parameters: str) -> None:
        link = Link.connect(self._socket, SILENCE)
        tensors = [t._asdict() for t in self._model.tensors]
        hello = {"software": f"starling-python {self._model}", "pid": os.getpid()}
        if self._trains:
            hello["resumed"] = self.steps
        in_place = parameters == "shared" or self._model.supports_spans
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
        self.run, self.peer, self.name = (welcome.get(key, "") for key in ("run", "peer", "name"))
        self.seed = welcome.get("seed", 0)
        self._mode = parameters
        self._in_place = welcome.get("in_place", False)
        offsets = welcome.get("offsets", ())  # none if the memory is a slot; give and take then copy nothing
        self._model.settle(self._memory, offsets, live=parameters == "shared")
        self._say_step(link, 0, None)
        self._listen(link)
        self._link = link

    def _say_step(self, link: Link, steps: int, loss: float | None) -> None:
        if self._mode == "shared" or self._in_place:
            self._model.give()
        fields = {} if loss is None or not math.isfinite(loss) else {"loss": float(loss)}
        self._waits = True
        link.send("step", self._blob() if steps == 0 else b"", steps=steps, **fields)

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
        if body["kind"] == "go":
            return False
        if blob:
            self._memory[:] = blob
        self._model.take()
        self._finished = body["kind"] == "stop"
        if self._finished and not self._closing:  # after close, optimizers and samplers work as without an agent
            self.stopped = body.get("why") or "stopped"
            log.warning("the run is over (%s): the model is final, further steps change nothing", self.stopped)
        return True

    def _save(self) -> Stream:
        # A script may replace state by any object with save and restore.
        return self.state.stream() if type(self.state) is State else Stream.of(self.state.save())

    def _offer_state(self, state: Stream) -> None:
        if self._link is not None or self._closing or not self._trains:  # else what is here is newer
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
