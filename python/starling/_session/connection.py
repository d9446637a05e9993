"""The conversation with the agent, as docs/reference/TRAINER.md describes it: attaching, turns and leaving."""

from __future__ import annotations

import logging
import math
import mmap
import os
from contextlib import closing, suppress
from typing import Any

from .._agent import installation
from .._agent.spans import spans_of
from .._agent.stream import CHUNK, Stream
from ..link import MAX_BLOB, VERSION, Link, Refused
from ..model import Model
from .reader import Reader
from .session import Session
from .stopping import explain

log = logging.getLogger("starling")


class Connection:
    """Sends a session's steps to the agent, and does what the agent asks for.

    A process group overrides attached, attach, edited, listen, answered, save, restore and load_buffers.
    """

    def __init__(self, session: Session, parameters: str) -> None:
        """parameters is the preferred way to pass them: shared, copied or sent."""
        self.session = session
        self.link: Link | None = None
        self.waits = False  # the agent has the turn
        self.in_place = False  # the agent reads and writes spans, not the whole model
        self.finished = False  # the agent has given the final model
        self.resting = False  # the run's clock has ended the conversation, and another step would attach again
        self._model, self._parameters = session.model, parameters
        self._newest: Link | None = None  # also while it attaches
        self._reader: Reader | None = None
        self._trains = self._closing = self._has_last_turn = self._takes_late_loss = False

    @property
    def attached(self) -> bool:
        """Whether this session occupies the agent."""
        return self.link is not None

    def attach(self, silence: float) -> None:
        """Reach the agent and take its model. After silence seconds without a message, the agent counts as gone."""
        try:
            self._attach(self._parameters, silence)
        except KeyboardInterrupt:  # a notebook keeps the traceback, whose link would occupy the agent
            if self._newest is not None:
                self._newest.close()
            raise

    def _attach(self, parameters: str, silence: float) -> None:
        mesh = self.session.mesh
        tensors = [t._asdict() for t in self._model.tensors]
        hello = {"software": f"starling-python {self._model}", "pid": os.getpid(), "release": installation.VERSION}
        hello.update(getattr(self._model, "describe", dict)())
        if self._trains:
            hello["resumed"] = mesh.steps
        in_place = parameters == "shared" or self._model.supports_spans
        access = self._model.background_access() if parameters == "copied" else None
        if access is not None:
            hello["reader"] = True
        link = self._newest = Link.connect(self.session.socket, silence)
        link.send("attach", version=VERSION, parameters=parameters, tensors=tensors, in_place=in_place, **hello)
        try:
            welcome, _ = link.read()
            self._memory = _memory(welcome)
        except Refused as error:
            link.close()
            if error.code != "memory" or parameters == "sent":
                raise
            log.warning("parameters go through the socket, which is slower: %s", error)
            return self._attach("sent", silence)
        installation.check(str(welcome.get("release", "")))
        if "samples" in hello and "samples" not in welcome:
            log.warning("this agent is too old to weigh peers by their samples, so all count equally: upgrade starling")
        try:
            self.session.succession.check(strict="result" in welcome)
        except Refused as error:
            with closing(link):
                link.send("bye", done=False, code=error.code, why="the script has a second model")
            raise
        if hasattr(self._model, "introduce"):
            self._model.introduce(link, welcome)
        self.session.result.path = welcome.get("result", "") if self._model.supports_spans else ""
        mesh.run, mesh.peer, mesh.name = (welcome.get(key, "") for key in ("run", "peer", "name"))
        mesh.seed = welcome.get("seed", 0)
        self.session.clock.attach(welcome)
        self.session.training.register()
        self._mode = parameters
        self.in_place = welcome.get("in_place", False)
        self._has_last_turn = self.in_place or "result" in welcome
        self._takes_late_loss = welcome.get("asynchronous", False)
        offsets = welcome.get("offsets", ())  # none if the memory is a slot; give and take then copy nothing
        self._model.settle(self._memory, offsets, live=parameters == "shared")
        if access is not None and welcome.get("reader"):
            self._reader = Reader(self.session.socket, access, self._memory)
        self.send_step(link, 0, None)
        self.listen(link)
        self.link = link

    def drop(self) -> None:
        """Close the link without a goodbye."""
        self.close_reader()
        if self.link is not None:
            self.link.close()
        self.link = None
        self.session.clock.detach()

    def close_reader(self) -> None:
        """End the thread that reads the model during steps, if there is one."""
        if self._reader is not None:
            self._reader.close()

    def rest(self, link: Link) -> None:
        """Say goodbye when the run has finished. The session stays open for a further loop of the script."""
        with suppress(OSError):
            self._say_bye(link, None)
        self.drop()
        self.resting = True

    # A turn.

    def send_step(self, link: Link, steps: int, loss: Any, **fields: float) -> None:
        """Give the turn to the agent."""
        if self._reader is not None:
            self._reader.before_turn()
        if self._mode == "shared" or self.in_place:
            self._model.give()
        if link is self.link:
            self._model.before_turn(steps)
            for name, value in self._model.figures().items():
                self.session.late.add_figure(name, value)
        self.session.late.add_loss(loss)
        fields.update(self.session.late.take_loss())
        self.send_figures(link)
        if link is self.link:
            steps = self.session.clock.count(self.session.late.discount(steps)) if self.session.clock.stride else 0
            fields.update(self.session.clock.report(steps))
        self.waits = True
        link.send("step", self._blob() if link is not self.link else b"", steps=steps, **fields)

    def send_figures(self, link: Link) -> None:
        """Send the figures of Mesh.log that have reached the host."""
        if figures := self.session.late.take_figures():
            finite = {name: value for name, value in figures.items() if math.isfinite(value)}
            others = [name for name in figures if name not in finite]  # JSON has no such numbers
            link.send("log", values=finite, **({"not_finite": others} if others else {}))

    def _send_given(self, link: Link, blob: Any) -> None:
        """Answer give or read, with what the copy has brought from the device."""
        late = self.session.late
        self.send_figures(link)
        link.send("given", blob, **late.take_waited(), **(late.take_loss() if self._takes_late_loss else {}))

    def listen(self, link: Link) -> bool:
        """Do what the agent asks for until it gives the turn back. Report whether it has changed the parameters."""
        while True:
            body, blob = link.read(max(MAX_BLOB, len(self._memory)), self._offer_state)
            kind = body.get("kind")
            if kind in ("go", "changed", "stop"):
                return self.answered(body, blob)
            if kind == "give":
                self._model.give()
                self._send_given(link, self._blob())
            elif kind == "save":
                self.session.update_copies()
                self.session.training.before_save(is_first=bool(body.get("first")))
                self._send_state(link, body)
            elif kind == "collect":
                file, copies = self._model.save_buffers()
                link.send("buffers", file, copy=copies)
            elif kind == "buffers":
                if "name" in body or self._takes_saved_state():
                    self.load_buffers(blob, body.get("name", ""))
            elif kind in ("read", "write"):
                self._transfer(link, body, blob)
            elif kind == "add" and self._reader is not None:
                self._reader.access.add(spans_of(body), memoryview(self._memory)[: body["bytes"]])
                link.send("taken")
            elif kind not in ("wait", "restore"):
                raise Refused("message", f"the agent says {kind!r}: upgrade this package")

    def _send_state(self, link: Link, request: dict[str, Any]) -> None:
        """Answer save. A large state goes straight to the agent's file, if this process can write to that."""
        state = self.save()
        if CHUNK < (size := len(state)) <= request.get("bytes", 0):
            try:
                with open(request["path"], "r+b") as file:
                    file.writelines(state)
            except OSError:  # another user or another container
                state = state if len(state) == size else self.save()
            else:
                return link.send("state", bytes=size)
        link.send("state", state)

    def take_unreported(self) -> None:
        """After a broken turn, give the tensors outside the shared memory the changes that those in it have."""
        if self._mode == "shared":
            self._model.take()

    def _transfer(self, link: Link, body: dict[str, Any], blob: bytes) -> None:
        """Answer a read or write message."""
        if body["kind"] == "read":
            if self._reader is not None:
                self._reader.expected = True
            self._model.read_spans(spans_of(body), self._memory)
            self._send_given(link, memoryview(self._memory)[: body["bytes"]] if self._mode == "sent" else b"")
        else:
            self._memory[: len(blob)] = blob
            self._model.write_spans(spans_of(body), self._memory)
            link.send("taken")

    def answered(self, body: dict[str, Any], blob: bytes) -> bool:
        """Apply the message that ends the agent's turn, and report whether it has changed the parameters."""
        self.waits, self._trains = False, True
        self.session.clock.read(body)
        self.session.publish(body)
        if body["kind"] == "go":
            self._model.after_turn(changed=False, final=False)
            return False
        if blob:
            self._memory[:] = blob
        self._model.take()
        self.finished = body["kind"] == "stop"
        if self.finished:
            self.session.result.record()
        self._model.after_turn(changed=True, final=self.finished)  # the result brings its repairs to the checkpoint
        self.session.decision.hear(final=self.finished and not self.in_place)  # a large model has no room for a copy
        # After close, optimizers and samplers work as without an agent.
        if self.finished and not self._closing and not self.session.clock.reading.finished:
            self.session.stopped = body.get("why") or "stopped"
            why = explain(self.session.stopped)
            log.warning("the run is over (%s): the model is final", why, extra={"routine": True})
        return True

    def save(self) -> Stream:
        """Return the state that the agent keeps in its checkpoints."""
        return self.session.save()

    def restore(self, state: Stream) -> None:
        """Load what save has returned."""
        self.session.restore(state)

    def load_buffers(self, file: bytes, donor: str) -> None:
        """Load the undeclared buffers of a checkpoint, or of the peer donor."""
        self._model.load_buffers(file, donor)

    def _takes_saved_state(self) -> bool:
        """Report whether the agent's saved state is newer than that of this process."""
        return not self.session.succession.keeps_state and (self.link is not None or self._closing or not self._trains)

    def _offer_state(self, state: Stream) -> None:
        if self._takes_saved_state():
            self.session.forget_copies()
            self.restore(state)

    def _blob(self) -> Any:
        return self._memory if self._mode == "sent" and not self.in_place else b""

    # The end.

    def edited(self) -> bool:
        """Report whether the script has changed the parameters since the last turn."""
        return self.session.watch.changed()

    def leave(self, link: Link, error: BaseException | None) -> None:
        """Take the last turn that suits the way in which training ended, and say goodbye."""
        session = self.session
        if not session.stopped and not isinstance(error, Refused):
            edited = error is None and self.edited()
            if error is None and not edited:
                session.exchange.finish()
            agrees = not edited or session.decision.ends_together
            if error is None and agrees and not session.replaced and self._has_last_turn:
                with session.decision.leaving(edited):
                    self._last_turn(link)
            elif self.in_place and (self._mode != "shared" or edited):
                return self._abort(link)
            elif not edited:
                session.result.record()
        if error is None and not self.finished:
            session.late.flush()
            self.send_figures(link)
        if not (self._closing and self.finished):
            session.result.submit()
        self._say_bye(link, error)

    def _abort(self, link: Link) -> None:
        """Let the agent save parameters that would end with this process."""
        self._closing = True
        try:
            if self._mode == "shared":
                with suppress(Refused):
                    Model.give(self._model)  # also parameters that were replaced, which a subclass refuses
            link.send("step", steps=0, last=True, abort=True)
            self.listen(link)
        except Exception as error:  # noqa: BLE001 (a failed device raises again, which must not hide the first error)
            log.warning("the steps since the last checkpoint were not saved: %s", error)

    def _last_turn(self, link: Link) -> None:
        """Let the agent take the final average and write a checkpoint."""
        self._closing = True
        try:
            self._model.give()
            self._model.before_turn(0)
            self.session.exchange.prepare_turn(0, self.session.optimized)
            link.send("step", steps=0, last=True, **self.session.clock.report(0))
            self.session.after_turn(self.listen(link))
        except (Refused, OSError) as error:
            self.session.result.path = ""
            log.warning("the script did not receive the final model: %s", error)
            if isinstance(error, OSError):
                raise

    def _say_bye(self, link: Link, error: BaseException | None) -> None:
        why = {"why": (str(error) or repr(error))[:200]} if error else {}
        if isinstance(error, Refused):
            why["code"] = error.code  # it would fail like this again
        is_saved = self._has_last_turn and self.finished
        is_torn = error is not None and self.session.training.has_weights  # the last checkpoint leads here again
        blob = Stream.of() if is_saved or is_torn else self.save()
        given = False
        if error is None and not self.finished and not self.in_place:
            with suppress(RuntimeError):  # a model that was converted since is not the one of the mesh
                self._model.give()
                given = True  # the steps since the last mix count
                blob = Stream.of(self._blob(), blob)
        link.send("bye", blob, done=error is None, given=given, **why)


def _memory(welcome: dict[str, Any]) -> Any:
    """Map the memory that is shared with the agent, or make some to send parameters from."""
    if "path" not in welcome:
        return bytearray(welcome["bytes"])
    try:
        with open(welcome["path"], "r+b") as file:
            return mmap.mmap(file.fileno(), welcome["bytes"])
    except OSError as error:  # no common file system, as between containers
        raise Refused("memory", str(error)) from error
