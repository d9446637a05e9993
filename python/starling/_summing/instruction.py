"""The agent's answers on the connection for sums. internal/batches/summing/event.go defines them."""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum, IntEnum
from typing import Any, NamedTuple

from .._refusal import refuse


class Action(Enum):
    """What the script does next. All but the first two end the conversation about a step."""

    DESCRIBE = "describe"  # begin again, with a probe
    TRAIN = "train"  # submit the gradient of a task
    APPLY = "apply"  # take the step with the sum
    LOAD = "load"  # take the state of another peer in place of the step
    ALONE = "alone"  # train all of the script's batch
    WHOLE = "whole"  # train a batch in this peer's own order or, after a task, use the gradient of that
    STOP = "stop"  # end with an error, because of the audits


class Scope(IntEnum):
    """Which peers an audit covers."""

    NONE = 0
    WORKERS = 1
    ALL = 2  # a peer is new or doubted, so each also measures its rounding


class Overflow(Enum):
    """What a loss scale has done to a step, as far as the sum does not show it."""

    NONE = ""
    OWN = "own"  # other peers have trained this one's task
    OTHERS = "others"  # the sum is not finite, and this peer has no scaler that would skip the step


class Head(NamedTuple):
    """The state after a step."""

    step: int = 0  # on the run's clock
    depth: int = 0  # the steps that the optimizers' state has been through


class Cut(NamedTuple):
    """One peer's part of each divided call in a step."""

    parts: range
    peer: int
    is_own: bool


class Parcel:
    """The bytes of another peer's state. Only rank 0 has them, until its loop has reached their step."""

    def __init__(self, size: int = 0, data: Any = b"") -> None:
        self.size = size
        self.data = data

    def __reduce__(self) -> tuple[Any, ...]:
        """Leave the bytes out of a collective."""
        return Parcel, (self.size,)

    def release(self) -> None:
        """Free the bytes, whatever still refers to their instruction."""
        self.size = 0
        self.data = b""


NO_STATE = Parcel()


class Instruction(NamedTuple):
    """One answer."""

    action: Action
    bits: int = 0  # of the vector to submit, or of the sum
    task: range = range(0)  # parts of the batch
    calls: list[list[int]] | None = None  # the rows of each forward pass; they replace task, but are as many
    trims: bool = False  # the calls drop their padding
    cuts: Sequence[Cut] = ()  # if the loop divides calls
    head: Head = Head()
    give: bool = False  # another peer needs the state after the step
    own_data: bool = False  # the same index may mean another sample at other peers
    spare: bool = False  # other peers train the rows of the task too
    closing: bool = False  # the peers are about to train alone, so a batch for a later step must stay whole
    steps: int = 1  # that the script trains alone before it asks again
    state: Parcel = NO_STATE  # to load
    audit: Scope = Scope.NONE  # before or with the task
    record: dict[str, Any] | None = None  # of the audits, after the step
    overflow: Overflow = Overflow.NONE
    why: str = ""  # the script must stop

    @staticmethod
    def parse(body: dict[str, Any], state: Parcel = NO_STATE) -> Instruction:
        """Return the instruction in a message."""
        task, head = body.get("task", {}), body.get("head", {})
        plain = "bits", "calls", "trims", "give", "own_data", "spare", "closing", "steps", "record", "why"
        return Instruction(
            Action(body["action"]),
            task=_range_of(task),
            cuts=[Cut(_range_of(cut), cut["peer"], cut.get("own", False)) for cut in body.get("cuts", ())],
            head=Head(head.get("step", 0), head.get("depth", 0)),
            state=state,
            audit=Scope(body.get("audit", 0)),
            overflow=Overflow(body.get("overflow", "")),
            **{name: body[name] for name in plain if name in body},
        )

    def obey_stop(self) -> None:
        """End the script, if the agent says so."""
        if self.action is Action.STOP:
            refuse(self.why)

    @property
    def has_head(self) -> bool:
        """Whether the step leads to a state that the peers have in common."""
        return self.action in (Action.APPLY, Action.LOAD)


def _range_of(fields: dict[str, int]) -> range:
    first = fields.get("first", 0)
    return range(first, first + fields.get("count", 0))


WHOLE = Instruction(Action.WHOLE)
