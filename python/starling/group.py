"""Several processes that train one model together, as under torchrun: to the mesh they are one peer."""

from __future__ import annotations

import atexit
import logging
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

import torch.distributed

from ._agent import gate
from ._agent.stream import Stream
from ._clock.clock import Reading
from ._distributed import channel, checks
from ._distributed.channel import RankLost
from ._distributed.connection import GroupConnection
from ._distributed.follower import GRACE, Arrival, Follower, Outcome, Postponed
from ._distributed.local import Holdings
from ._distributed.remote import Remote
from ._session import own_agent
from ._session.stopping import Stopped
from .link import Refused
from .mesh import Data, Mesh
from .model import Model

distributed: Any = torch.distributed  # which has no types of its own
log = logging.getLogger("starling")

TIMEOUT = 1800.0  # seconds that a rank waits for a call that all ranks must make, as with gloo's collectives
CLOSE_TIMEOUT = 5.0  # the same where the other rank may never come: to close, after an error and at exit
EXIT_TIMEOUT = 20.0  # the same for rank 0 at exit, while the others may still save their layers
COMPARED_STEPS = {3**i for i in range(1, 20)}  # of this process, in which replicas are compared
FIELDS = ("run", "peer", "name", "seed", "steps", "rounds")


class Group(Mesh):
    """The first process talks to the agent, and the others learn from it what came of a turn.

    If rank 0 has a replica of the whole model, the agent works on that, and rank 0 broadcasts the changes. Otherwise
    the agent works on the Combined model. Only the constructor uses collectives.
    """

    def __init__(self, model: Model, parameters: str = "", socket: str = "") -> None:
        """Make the mesh of this process of the default group of torch.distributed."""
        self.rank, self.ranks = distributed.get_rank(), distributed.get_world_size()
        self._holdings = Holdings(model)
        with self._holdings.as_script():  # collectives of objects use the current device
            self._combined = checks.combine(self._holdings)
            socket = self._common_socket(socket)
            if socket and any(channel.gather(self.rank == 0 and gate.has_finished())):
                gate.skip()
        self._replicated = self._combined.division.replicated
        self._remotes = self._combined.remotes
        self._follower: Follower | None = None
        self._samples: dict[str, Any] | None = None  # before a step that is compared
        self._turns, self._pushed = 0, False
        self._loss: float | None = None  # of this rank, once it is on the host
        self._postponed = self._at_exit = False
        if not self._replicated:
            model, parameters = self._combined, "sent" if parameters == "sent" else "copied"
        super().__init__(model, parameters, socket)
        join = self._join if self.rank else None
        self.connection: GroupConnection = GroupConnection(
            self.session, parameters or model.parameters, self._combined, join
        )
        self.state._rank = self.rank, self.ranks
        spooled: dict[str, Any] = {}
        with self._holdings.as_script():
            channels = list(zip(channel.connect(), channel.connect()))
        for requests, handover in channels:
            requests.patience = handover.patience = TIMEOUT + GRACE
            if self.rank == 0:
                self._remotes.append(Remote(requests, handover, spooled))
            else:
                self._follower = Follower((requests, handover), self._holdings, self.session.sections, self._restore_own)
        self._connected = True

    def _common_socket(self, socket: str) -> str:
        sockets = channel.gather(socket or own_agent.address())
        if any(sockets) and not sockets[0]:
            raise Refused("system", "rank 0 has no agent: run starling exec on the machine of rank 0")
        if sockets[self.rank] not in ("", sockets[0]):
            log.warning(
                "the agent of rank %d stays unused, because a process group is one peer; to make each machine a peer, "
                "unset WORLD_SIZE and create no group across machines",
                self.rank,
            )
        return str(sockets[0])

    def open(self) -> Mesh:
        """Attach the group."""
        with self._closing_on_error():
            if self.rank == 0:
                self._expect("open")
                super().open()
                self._release(changed=True)
            elif self.session.socket:
                super().open()
            else:
                self._join()
        if self.session.socket:
            atexit.register(self._finish)
        else:
            self._disconnect()
        return self

    def push(self, loss: float | None = None, steps: int = 1) -> None:
        """Do the first half of step, with the mean of the losses that the ranks report."""
        if not self.active or self.session.stopped or self.session.clock.reading.finished:
            return super().push(loss, steps)
        with self._closing_on_error():
            self._holdings.reshard()
            steps = max(steps, int(self.session.is_scripted))
            if steps and self.session.sharing is not None:  # it has collectives, which cannot wait for rank 0's turn
                self.session.sharing.exchange_state()
            loss, self.session.loss = self.session.loss if loss is None else loss, None
            own = Arrival("step", steps=steps, loss=self._known_loss(loss), checked=self.session.checked)
            self.idle, self._pushed = False, True
            if self._follower:
                own = own._replace(update=self._update())
                self._holdings.model.give()
                self._holdings.model.before_turn(steps)
                self.session.before_turn(steps)
                self.session.training.before_turn(steps)
                return self._follower.arrive(own)
            arrivals = [own, *self._expect("step")]
            if (update := self._update()) is not None:  # only now can no collective block the device
                checks.check_updates(self._combined.division, [update, *(a.update for a in arrivals[1:])])
            self.session.checked = any(a.checked for a in arrivals)
            losses = [a.loss for a in arrivals if a.loss is not None]
            super().push(sum(losses) / len(losses) if losses else None, max(a.steps for a in arrivals))

    def pull(self) -> bool:
        """Take over what the first process got."""
        pushed, self._pushed = self._pushed, False
        if not pushed or self.session.closed:
            return False
        with self._closing_on_error():
            changed = self._follow(self._follower) if self._follower else self._release(super().pull())
            if changed and self.ranks > 1:
                self.session.after_mix()
            self._turns += 1
            self._samples = self._holdings.marks() if self._turns + 1 in COMPARED_STEPS else None
        return changed

    def close(self, error: BaseException | None = None) -> None:
        """Leave the mesh. All ranks receive the final average, even if only rank 0 calls this."""
        if self.session.closed or not self._connected or self.session.forked:
            return super().close(error)
        with suppress(Postponed):
            self._close_all(error)

    def _close_all(self, error: BaseException | None) -> None:
        postponed = False
        try:
            if self._follower:
                self._close_follower(self._follower, _failure(error, self.rank))
            else:
                self._close_leader(error)
        except Postponed:
            postponed = True
            raise
        except BaseException as failure:
            self._disconnect()
            if not isinstance(failure, RankLost):
                raise
            if error is None:
                log.warning("this peer has left without the final model: %s", failure)
        finally:
            if not postponed:
                self.connection.waits = True  # if the link is still open, drop it without another turn
                super().close(error)
        if self._replicated or _failure(error, self.rank):
            self._disconnect()

    @contextmanager
    def _closing_on_error(self) -> Iterator[None]:
        """Pass an error on to the other ranks, which would otherwise wait."""
        try:
            yield
        except BaseException as error:
            self.close(error)
            raise

    def _update(self) -> dict[str, Any] | None:
        return None if self._samples is None else self._holdings.samples(since=self._samples)

    def _known_loss(self, loss: Any) -> float | None:
        """Return the loss, or if it is on a device, that of the previous step if an exchange has fetched it."""
        if loss is not None:
            self.session.late.tensor("loss of the rank", loss, lambda value: setattr(self, "_loss", float(value)))
        known, self._loss = self._loss, None
        return known

    def _may_postpone(self) -> bool:
        return not (self._at_exit or _exiting() or self.session.replaced)

    def _finish(self) -> None:
        """At exit, keep the shards available until rank 0 has saved what the script changed after close."""
        if self.session.forked:
            return
        error, self._at_exit = getattr(sys, "last_value", None), True
        self.close(error)
        if self._connected and error is None:
            if self._follower:
                with suppress(RankLost):
                    self._depart(self._follower, Arrival("exit"), CLOSE_TIMEOUT)
            elif self.session.result.path:
                self._holdings.reshard()
                self._probe(self._gather(EXIT_TIMEOUT))
                self.session.result.submit()
        self._disconnect()

    def _disconnect(self) -> None:
        self._connected = False
        if not self._replicated:
            self.session.result.path = ""
        if self._follower:
            self._follower.close()
        for remote in self._remotes:
            remote.close()

    # The other ranks.

    def _join(self) -> None:
        assert self._follower is not None
        self._follower.arrive(Arrival("open"))
        self._follow(self._follower)
        if self.session.closed:  # rank 0 has found that the run is over
            raise Stopped

    def _follow(self, follower: Follower) -> bool:
        """Wait for the end of a turn, and report whether it changed the parameters."""
        outcome = follower.outcome(TIMEOUT)
        if outcome is None:
            raise RankLost(f"rank 0 has taken no step for {TIMEOUT:.0f} s: all ranks must take the same steps")
        self._adopt(outcome)
        if outcome.closed:
            super().close()
        if outcome.failure:
            self._disconnect()
            raise _exception(outcome.failure)
        return outcome.changed

    def _adopt(self, outcome: Outcome) -> None:
        for name in FIELDS:
            setattr(self, name, outcome.fields[name])
        self.data = Data(*outcome.fields["data"])
        self.session.stopped, self.session.checked = outcome.fields["stopped"], outcome.fields["checked"]
        self.session.clock.adopt(Reading(*outcome.fields["clock"]), outcome.fields["unit"])
        if self.peer and not outcome.failure:
            self._holdings.model.after_turn(outcome.changed, outcome.fields["final"])
            if outcome.fields["fetched"] and not outcome.closed:
                self.session.late.flush()  # all ranks report the loss of the same step
            self.notify()
            self.session.after_turn(outcome.changed)

    def _close_follower(self, follower: Follower, failure: tuple[str, str] | None) -> None:
        edited = False
        if not failure:
            self._holdings.reshard()
            edited = self.connection.edited()  # before_turn may change the parameters too
            self._holdings.model.before_turn(0)
            self.session.before_turn(steps=0)
            if not edited:
                self.session.watch.mark()
        arrival = Arrival("close", failure, edited=edited)
        self._depart(follower, arrival, CLOSE_TIMEOUT if failure or _exiting() else TIMEOUT)

    def _depart(self, follower: Follower, arrival: Arrival, timeout: float) -> None:
        follower.arrive(arrival)
        outcome = follower.outcome(timeout, may_postpone=not arrival.failure and self._may_postpone())
        if outcome is not None:
            return self._adopt(outcome)
        if not arrival.failure:
            follower.hand_over(arrival, self._combined.division.read_from(self.rank))
        self._disconnect()

    def _restore_own(self, state: Stream) -> None:
        self.session.forget_copies()
        self.session.restore(state)

    # Rank 0.

    def _gather(self, timeout: float) -> list[Arrival]:
        """Begin a turn, unless one has begun."""
        if self.connection.arrivals is None:
            for remote in self._remotes:
                remote.send("wait", timeout)
            deadline = time.monotonic() + timeout + GRACE
            try:
                self.connection.arrivals = [remote.arrival(_left(deadline)) for remote in self._remotes]
            except BaseException:  # an interrupt has left answers unread
                self._disconnect()
                raise
        return self.connection.arrivals

    def _probe(self, arrivals: list[Arrival], failed: bool = False) -> bool:
        """Find the ranks whose devices a collective may block, and report whether that of rank 0 is free."""
        if not failed and all(arrival.call for arrival in arrivals):
            return True
        for remote in self._remotes:
            remote.send("ready", EXIT_TIMEOUT)
        deadline = time.monotonic() + EXIT_TIMEOUT + GRACE
        idle = self._holdings.becomes_idle(EXIT_TIMEOUT)
        for remote in self._remotes:
            remote.readiness(_left(deadline))
        return idle

    def _expect(self, call: str) -> list[Arrival]:
        arrivals = self._gather(TIMEOUT)
        for rank, arrival in enumerate(arrivals, 1):
            if arrival.failure:
                raise _exception(arrival.failure)
            if arrival.call != call:
                what = "has ended training" if arrival.call else f"has taken no step for {TIMEOUT:.0f} s"
                raise RankLost(f"rank {rank} {what} after step {self.steps}: all ranks must take the same steps")
        return arrivals

    def _release(self, changed: bool, failure: tuple[str, str] | None = None) -> bool:
        """End a turn."""
        changed = changed or self.connection.changes != []
        if self._replicated and self._remotes and not failure:
            self._combined.broadcast(self.connection.changes)
        self.connection.arrivals, self.connection.changes = None, []
        ending = {"stopped": self.session.stopped, "checked": self.session.checked}
        fields: dict[str, Any] = {"data": tuple(self.data), **ending, **{name: getattr(self, name) for name in FIELDS}}
        fields["clock"], fields["final"] = tuple(self.session.clock.reading), self.connection.finished
        fields["unit"] = self.session.clock.unit.export()
        fields["fetched"] = self._loss is not None or changed
        for remote in self._remotes:
            remote.send("release", fields, changed, self.session.closed, failure)
        return changed

    def _close_leader(self, error: BaseException | None) -> None:
        failure = _failure(error, 0)
        if not failure and self._postponed and self._may_postpone():
            raise Postponed
        if not failure:
            self._holdings.reshard()
        needs_all = _exiting() or not self._replicated and self._holdings.devices
        arrivals = self._gather(EXIT_TIMEOUT if needs_all and not failure else CLOSE_TIMEOUT)
        for remote, arrival in zip(self._remotes, arrivals):
            if arrival.failure and not (remote.lost and (self._replicated or failure)):
                failure = arrival.failure
                error = _exception(failure)
        self._holdings.synchronise()
        idle = self._probe(arrivals, failed=bool(failure))
        if not failure:
            self._deal_with_absent(arrivals)
        complete = self._replicated or all(remote.readable for remote in self._remotes)
        if not idle or not complete and not self.connection.finished:
            why = "a rank has ended with its shards, or is in a collective" if idle else "rank 0's device is blocked"
            log.warning("the steps since the last checkpoint were not saved, because %s", why)
            self.connection.waits = True  # close then leaves the agent's model and state alone
        super().close(error)
        if not idle:
            self.connection.changes = []
        self._release(False, failure)
        for remote in self._remotes:
            if remote.blocked and self._replicated and not failure:
                remote.send("ready", 0)  # the answer shows that the model is in its device's queue
                remote.readiness(CLOSE_TIMEOUT)

    def _deal_with_absent(self, arrivals: list[Arrival]) -> None:
        """Warn of ranks that are elsewhere. If their shards are out of reach, leave the mesh open until all exit."""
        for remote, arrival in zip(self._remotes, arrivals):
            if remote.blocked and not self._replicated and not self.connection.finished and self._may_postpone():
                log.warning(
                    "rank %d has not called mesh.close(), and its device may be in a collective: the final model "
                    "arrives only when the script ends; call mesh.close() on all ranks", remote.rank,
                )  # fmt: skip
                self._postponed, self.connection.arrivals = True, None
                for each in self._remotes:
                    each.send("postpone")
                raise Postponed
        for remote, arrival in zip(self._remotes, arrivals):
            if remote.silent:
                log.warning("rank %d has not called mesh.close(), and does not answer", remote.rank)
            elif not arrival.call and (self._replicated or remote.readable):
                log.warning("rank %d has not called mesh.close(), and gets the final model where it is", remote.rank)


def _left(deadline: float) -> float:
    return max(deadline - time.monotonic(), 0.1)


def _exiting() -> bool:
    return not threading.main_thread().is_alive()


def _failure(error: BaseException | None, rank: int) -> tuple[str, str] | None:
    if error is None or isinstance(error, SystemExit) and not error.code:
        return None
    if isinstance(error, (Refused, RankLost)):
        return getattr(error, "code", ""), str(error)
    return "", f"rank {rank} of this peer has failed: {type(error).__name__}: {error}"


def _exception(failure: tuple[str, str]) -> Exception:
    return Refused(*failure) if failure[0] else RankLost(failure[1])
