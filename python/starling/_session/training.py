"""The training state: all that the steps after a given one depend on.

It consists of the weights, the optimizers, the script's other objects, and the parts that the current loop adds, such
as its schedules and its log. A checkpoint stores it, and a joining peer gets it. Both take it in the agent's turn,
between the optimizer's step and the rest of that iteration. A process that receives it continues at the same place: it
repeats that iteration without the optimizer's step, and takes the state again in its turn.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from .._checks.watch import local, sample
from .._clock import rates
from .._restore import counts, weights
from .._restore.parts import Held, follows_model, is_record
from ..state import State
from .member import Member

log = logging.getLogger("starling")

PART = "training state"  # of the mesh's state
SCHEDULES = "schedules"  # the part of a loop that has its Positions
ORDER = "order"  # the part that has the order of its data, which no iteration changes
SAMPLED_TENSORS = 8


class Training:
    """Knows the step of the run whose state this process has. Its own state_dict holds that, and the loop's parts.

    The agent may have later weights than the last checkpoint, as when the script was killed. No optimizer's state goes
    with those, so the loop then returns to the checkpoint, and trains the steps since then again.
    """

    def __init__(self, mesh: Member) -> None:
        self._mesh = mesh
        self.counts = counts.Counts()
        self.parts: dict[str, Any] = {}  # of the current loop
        self.position: int | None = 0  # None unless the script's own batch has led to the state
        self.is_interrupted = False  # the rest of the iteration that has led there is yet to run
        self.has_arrived = False  # the loop has to continue from a state that it has not trained
        self.has_left = False  # the script has left the loop before its total, and the run was about to end with that
        self.is_overruled = False  # see overruled
        self._origin = 0  # of the loop
        self._can_repeat = False  # the loop can run an iteration without the optimizer's step
        self._repetition: Repetition | None = None
        self._is_idle = False  # the current turn is that of such an iteration
        self._saved: dict[str, Any] | None = None  # from a checkpoint, until its loop begins
        self._saved_parts: dict[str, Any] = {}  # until the loop adds them
        self._resumed_sample: list[float] | None = None  # of the weights with which the loop has resumed
        self._of_agent: list[Any] | None = None  # the agent's weights, while the loop is behind those

    # Checkpoints.

    def register(self) -> None:
        """Become a part of the checkpoints, if the script follows a clock with a PyTorch model."""
        session, state = self._mesh.session, self._mesh.state
        if session.clock.reading.clocked and session.unregistered is not None and type(state) is State:
            named = {PART: self, counts.PART: self.counts}
            state.add(**{name: part for name, part in named.items() if name not in session.named_parts()})

    @property
    def has_weights(self) -> bool:
        """Whether a saved state includes them. An agent that works in place saves them at the same moment."""
        clock = self._mesh.session.clock
        is_exact = self.position is not None and clock.reading.sharing and not clock.lacks_total
        return is_exact and self._mesh.ranks == 1 and not self._mesh.connection.in_place

    def state_dict(self) -> dict[str, Any]:
        if self._saved is not None:
            return self._saved
        is_replaced = self.is_interrupted and self.has_weights and self._mesh.session.watch.changed()  # in this turn
        position = None if is_replaced else self.position
        return {
            "position": position,
            "interrupted": self.is_interrupted,
            "left": self.has_left,
            "sample": self._sample(),
            "weights": {"trained": self._tensors()} if self.has_weights and not is_replaced else {},
            "origin": self._origin,
            "parts": {name: {"state": part.state_dict()} for name, part in self.parts.items()},
        }

    def load_state_dict(self, state: dict[str, Any]) -> None:
        self._saved = dict(state)

    def before_save(self, is_first: bool) -> None:
        """Take note of whether the model has no steps. A joining peer saves before it knows the run's position."""
        if self.position == 0 and not is_first and not self._mesh.session.clock.is_held:
            self.position = None

    def saved_position(self) -> int | None:
        """Return the position of a saved state that no loop has taken yet, if the script's batches have led to it."""
        return self._saved["position"] if self._saved and self._mesh.session.clock.reading.sharing else None

    def _tensors(self) -> list[Any]:
        return weights.trained(self._mesh.model)

    def _sample(self) -> list[float]:
        trained = self._mesh.session.watch.tensors()
        sums = (sample(p).cpu().double().nan_to_num().sum() for p in trained[:: len(trained) // SAMPLED_TENSORS + 1])
        return [float(each) for each in sums]

    # Loops.

    def begin_loop(self, can_repeat: bool) -> None:
        """Move the clock, whose loop has just begun, to the saved state if that is one of this loop."""
        self.register()
        clock = self._mesh.session.clock
        self.parts, self._saved_parts = {}, {}
        self.has_left = False
        self._origin = clock.origin
        self._can_repeat = can_repeat
        saved, end = self._saved, clock.origin + clock.length
        if saved is None or saved["origin"] > clock.origin:
            return
        if saved["origin"] == clock.origin:
            self._saved_parts = {name: each["state"] for name, each in saved["parts"].items()}
        if saved["position"] == end < clock.reading.position:  # the next loop begins with it
            return
        self._saved = None
        self.has_left = saved["left"] and saved["origin"] == clock.origin and clock.reading.position < end
        if not self.has_left and self._return_to(saved, end):
            self._arrive(saved["position"], saved["interrupted"] and saved["position"] > clock.origin)
            self._resumed_sample = self._sample()
        elif saved["position"] is not None and not self.has_left and clock.reading.position < end:
            self.counts.forget()

    def _return_to(self, saved: dict[str, Any], end: int) -> bool:
        """Give the model the weights of a saved state, and report whether that is possible."""
        clock, position = self._mesh.session.clock, saved["position"]
        if position is None or not clock.reading.sharing or not clock.origin <= position <= end:
            return False
        if position == clock.reading.position and (self._mesh.ranks > 1 or saved["sample"] == self._sample()):
            return position < end or self._mesh.ranks == 1  # the ranks might disagree on whether it has been edited
        if not saved["weights"] or clock.reading.position >= end or clock.reading.diverted or self._mesh.ranks > 1:
            return False
        self._take_weights(list(saved["weights"]["trained"]), position)
        return True

    def _take_weights(self, values: list[Any], position: int) -> None:
        session = self._mesh.session
        weights.exchange(values, self._tensors())
        self._of_agent = values if position < session.clock.reading.position else None
        session.update_copies()
        session.watch.mark()

    @contextmanager
    def overruled(self, position: int) -> Iterator[None]:
        """Let the caller write the weights of a trainer's own checkpoint, which is later than the saved state."""
        session, steps = self._mesh.session, position - (self.saved_position() or 0)
        if position < session.clock.reading.position:
            self._of_agent = weights.on_host(self._tensors())
        yield
        self._saved = None
        self.is_overruled = True
        self.counts.scripted += steps  # the depth stays, so that any peer with a whole state of those steps gives that
        self._stand_at(position)
        session.watch.mark()

    def add(self, name: str, part: Any) -> None:
        """Add a part of the current loop, and give it its saved state."""
        self.parts[name] = part
        if name in self._saved_parts:
            with _loading(name):
                part.load_state_dict(self._saved_parts.pop(name))

    def settle(self) -> bool:
        """Let the held parts take their states, unless the loop is not yet in the iteration of those.

        Report whether the loop has arrived at a state with that. The positions of schedules are of no use otherwise.
        """
        if self.repeats:
            return False
        has_arrived, self.has_arrived = self.has_arrived, False
        for name, part in self.parts.items():
            if isinstance(part, Held) and part.is_waiting:
                with _loading(name):
                    part.release() if has_arrived or name != SCHEDULES else part.drop()
        return has_arrived

    def followers(self) -> dict[str, Any]:
        """Return the objects besides the optimizers whose states are equal at all peers, by their names."""
        session = self._mesh.session
        registered = session.named_parts().items()
        common = {name: p for name, p in registered if p is session.unregistered or follows_model(p) or is_record(p)}
        return {**common, "counts": self.counts, **self.parts}

    # Steps.

    def advance(self, position: int) -> None:
        """Record a step on the script's own batch."""
        clock = self._mesh.session.clock
        if not clock.reading.position:  # a trainer may have begun the run at its own checkpoint
            self.counts.scripted = position - 1
        self.counts.scripted += position != self.position  # the script may have tried the step twice
        self._saved = None
        self.is_interrupted = True
        self.position = position
        if clock.is_held:
            self._stand_at(position)

    def diverge(self) -> None:
        """Record any other step. If the loop is behind, the agent's weights replace the result."""
        if self._is_idle:
            return
        if self._of_agent is not None:
            weights.write(self._of_agent, self._tensors())
            self._mesh.session.update_copies()
            self._is_idle = True
        self._saved = None
        self._leave()

    def take(self, position: int, reached: int) -> None:
        """Record that a peer's state has been loaded, in an iteration that would have led to reached."""
        self._saved = None
        if self._mesh.session.clock.skips:
            self._arrive(position, True, is_in_place=reached == position)

    def _arrive(self, position: int, is_interrupted: bool, is_in_place: bool = False) -> None:
        self.has_arrived = True
        self.is_interrupted = is_interrupted
        self._stand_at(position)
        if is_interrupted and self._can_repeat and not is_in_place:
            self._repetition = Repetition(self._mesh.session, self.followers())
            self._mesh.session.clock.hold_at(position - 1)

    def _stand_at(self, position: int) -> None:
        clock = self._mesh.session.clock
        self.position = position
        if position >= clock.reading.position:
            self._of_agent = None
        clock.hold_at(position)

    def _leave(self) -> None:
        self.position = self._of_agent = None
        self.is_interrupted = False
        self._mesh.session.clock.hold_at(None)

    @property
    def repeats(self) -> bool:
        """Whether the optimizers must not step, because the state is already that after the current iteration."""
        return self._repetition is not None

    def repeat(self, reached: int) -> None:
        """Take the state again, where such an iteration has its turn. reached is the position after the iteration."""
        assert self._repetition is not None and self.position is not None
        self._repetition.restore()
        self._is_idle = self.is_interrupted = True
        if reached >= self.position:
            self._repetition = None
            self._stand_at(self.position)

    def before_turn(self, steps: int) -> int:
        """Return the steps to report."""
        is_idle, self._is_idle = self._is_idle, False
        if self.is_interrupted and self.has_weights:
            self._mesh.session.watch.mark()
        return 0 if is_idle else steps

    def after_turn(self, changed: bool) -> None:
        """Take note of the agent's answer."""
        clock = self._mesh.session.clock
        self.is_interrupted = False
        if changed and self.position is not None and not self._survives_change():
            if self.position:  # or else the process has just attached, and its loop decides about the saved state
                self.counts.forget()
            self._repetition = None
            self.has_arrived = False
            self._leave()
        elif self.position == clock.reading.position and not self.repeats:
            clock.hold_at(None)

    def _survives_change(self) -> bool:
        """Report whether the parameters that the agent has written still belong to the optimizers' state."""
        session = self._mesh.session
        if session.stopped or session.closed or session.clock.reading.finished:  # they are final
            return True
        if self.position != session.clock.reading.position:
            return False
        return self.position == 0 or self._mesh.ranks == 1 and self._resumed_sample == self._sample()


class Repetition:
    """A copy of all that an iteration may change if no optimizer steps."""

    def __init__(self, session: Any, followers: dict[str, Any]) -> None:
        changing = {name: part for name, part in followers.items() if not isinstance(part, Held) and name != ORDER}
        optimizers = session.parts("param_groups")
        self._states = [(name, part, weights.on_host(part.state_dict())) for name, part in changing.items()]
        self._buffers = [(b, local(b).clone()) for b in session.watch.module.buffers() if 0 not in b.stride()]
        self._settings = [(group, rates.settings_of(group)) for each in optimizers for group in each.param_groups]

    def restore(self) -> None:
        """Undo those changes."""
        for name, part, state in self._states:
            with _loading(name):
                part.load_state_dict(weights.on_host(state))
        for buffer, value in self._buffers:
            local(buffer).copy_(value)
        for group, settings in self._settings:
            if "initial_lr" not in group:  # or else the position of a schedule decides
                rates.set_settings(group, settings)


@contextmanager
def _loading(name: str) -> Iterator[None]:
    try:
        yield
    except Exception as error:  # noqa: BLE001 (each library has its own)
        log.warning("the %s of the run cannot be restored, and continue as they are at this peer: %s", name, error)
