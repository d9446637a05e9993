"""The tensors of a model, whatever library they are of, and where they live."""

from __future__ import annotations

import pickle
import operator
from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, MutableMapping, Sequence
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from . import plain
from ._agent.access import Access
from ._agent.spans import Span, pairs
from ._agent.stream import Stream
from .link import Link, Refused

DTYPES = {
    "float32": "F32", "bfloat16": "BF16", "float16": "F16", "float64": "F64",
    "int64": "I64", "int32": "I32", "int16": "I16", "int8": "I8", "uint8": "U8", "bool": "BOOL",
}  # fmt: skip
DTYPE_NAMES = {short: name for name, short in DTYPES.items()}
COPY = "copy"  # the policy keep, except that a joining peer takes the tensor with the model


class Tensor(NamedTuple):
    """What the agent knows of a tensor; the policy says what becomes of it between peers."""

    name: str
    shape: tuple[int, ...]
    dtype: str
    policy: str


def type_of(name: str, array: Any) -> str:
    """Return the type of a NumPy array, or one like it, as the agent calls it."""
    dtype = str(getattr(array, "dtype", type(array).__name__))
    if dtype not in DTYPES:
        raise TypeError(f'"{name}" is {dtype}: known are arrays of {", ".join(DTYPES)}')
    return DTYPES[dtype]


def _choose(name: str, dtype: str, policies: Mapping[str, str] | None) -> str:
    """Return the policy of the first pattern that a name matches; else numbers with fractions are averaged."""
    for pattern, policy in (policies or {}).items():
        if fnmatchcase(name, pattern):
            return policy
    return "average" if "F" in dtype else COPY


def policy_of(name: str, dtype: str, policies: Mapping[str, str] | None) -> str:
    """Return the policy that the agent is told."""
    policy = _choose(name, dtype, policies)
    return "keep" if policy == COPY else policy


def copies_of(tensors: Sequence[Tensor], policies: Mapping[str, str] | None) -> list[str]:
    """Return the names of the tensors with the policy copy."""
    return [t.name for t in tensors if _choose(t.name, t.dtype, policies) == COPY]


def check_policies(policies: Mapping[str, str] | None, tensors: Sequence[Tensor]) -> None:
    """Refuse patterns that match nothing: what was meant to stay here would be sent."""
    for pattern in policies or {}:
        if not any(fnmatchcase(t.name, pattern) for t in tensors):
            names = ", ".join(t.name for t in tensors[:8]) + (", ..." if len(tensors) > 8 else "")
            raise ValueError(f'policies: no tensor is called "{pattern}": there are {names}')


class Model(ABC):
    """Tensors that have a place each in the memory that is shared with the agent.

    Those that live there need no copies. Others are copied when the agent asks for them or has changed them.
    """

    tensors: list[Tensor]
    parameters = "copied"  # where they live if nobody says otherwise: shared, copied or sent
    supports_spans = False  # read_span and write_span work, so a copied or sent model needs no buffer of its size
    facts: Mapping[str, str] = {}  # that peers must share, as words
    samples = 0  # of this peer's own training data, by which the run weighs it; 0: not declared

    def describe(self) -> dict[str, Any]:
        """Return additional fields for the attach message."""
        fields = {"copy": self.copies(), "settings": dict(self.facts), "samples": self.samples}
        return {key: value for key, value in fields.items() if value}

    def copies(self) -> list[str]:
        """Return the names of the tensors that are not averaged, but that a joining peer takes with the model."""
        return []

    def averaged_parameters(self) -> dict[str, Any]:
        """Return the PyTorch parameters of this process that are trained and averaged, by name."""
        return {}

    def save_buffers(self) -> tuple[Stream, list[str]]:
        """Answer collect: return a file of undeclared buffers, and the copies that a joining peer may take now."""
        return Stream.of(), self.copies()

    def load_buffers(self, file: bytes, donor: str, only: Mapping[str, str] | None = None) -> dict[str, str]:
        """Load such a file. Return the previous hashes of what has changed, which the other ranks pass as only."""
        return {}

    def figures(self) -> dict[str, float]:
        """Return figures that go to the agent with each step, like those of Mesh.log."""
        return {}

    def before_turn(self, steps: int) -> None:
        """Note that the agent is about to get the turn."""

    def after_turn(self, changed: bool, final: bool) -> None:
        """Note that the loop has received the agent's changes, if any."""

    def introduce(self, link: Link, welcome: dict[str, Any]) -> None:
        """Send what the agent's welcome asks for."""

    def settle(self, memory: Any, offsets: Sequence[int], live: bool) -> None:
        """Bring the tensors to their places; live: they are to stay there."""
        self._places = [self.view(memory, offset, t) for offset, t in zip(offsets, self.tensors)]
        self._live = live
        self.give()

    def give(self) -> None:
        """Bring to its place what is not there, such as a tensor that the loop has replaced by another."""
        apart = self._apart()
        for i, now, _ in apart:
            self._check_shape(i, now)
        self.copy_out((place, now) for _, now, place in apart)
        for i, _, place in apart if self._live else ():
            if self._may_move(i, place):
                self.write(i, place)

    def _apart(self) -> list[tuple[int, Any, Any]]:
        """List the index, the tensor and the place of each tensor that is not in its place."""
        found = ((i, self.read(i), place) for i, place in enumerate(self._places))
        return [(i, now, place) for i, now, place in found if not self.same(now, place)]

    def _may_move(self, i: int, place: Any) -> bool:
        """Report whether the loop can use a place as tensor i. If not, each turn copies the tensor."""
        return True

    def take(self) -> None:
        """Bring what the agent has changed to the loop."""
        self.copy_in((now, place) for _, now, place in self._apart())

    def background_access(self) -> Access | None:
        """Return the means to read the tensors during a step, if there are any."""
        return None

    def read_spans(self, spans: Sequence[Span], slot: Any) -> None:
        """Copy the spans of one message to the slot."""
        for span in spans:
            self.read_span(span, slot)

    def write_spans(self, spans: Sequence[Span], slot: Any) -> None:
        """Copy the spans of one message from the slot."""
        for span in spans:
            self.write_span(span, slot)

    def read_span(self, span: Span, slot: Any) -> None:
        """Copy a span from its tensor to the slot."""
        self.copy_out((place, view) for view, place in self._pairs([span], slot))

    def write_span(self, span: Span, slot: Any) -> None:
        """Copy a span from the slot to its tensor."""
        self.copy_in(self._pairs([span], slot))

    def _pairs(self, spans: Sequence[Span], slot: Any) -> list[tuple[Any, Any]]:
        """List the views that make up spans, each with its part of the slot."""
        return [pair for span in spans for pair in pairs(self._tensor_of(span), span, self._slot_view(span, slot))]

    def _slot_view(self, span: Span, slot: Any) -> Any:
        return np.frombuffer(slot, DTYPE_NAMES[self.tensors[span.tensor].dtype], span.stop - span.start, span.at)

    def _tensor_of(self, span: Span) -> Any:
        now = self.read(span.tensor)
        self._check_shape(span.tensor, now)
        return now

    def _check_shape(self, i: int, now: Any) -> None:
        declared = self.tensors[i]
        if tuple(now.shape) != tuple(declared.shape):
            raise Refused(
                "model",
                f'"{declared.name}" has the shape {list(now.shape)} now and had {list(declared.shape)} when '
                "starling got the model: give it its shape before, not after",
            )

    @abstractmethod
    def view(self, memory: Any, offset: int, tensor: Tensor) -> Any:
        """Return a part of the memory as a tensor."""

    @abstractmethod
    def read(self, i: int) -> Any:
        """Return tensor i as the loop has it."""

    @abstractmethod
    def write(self, i: int, value: Any) -> None:
        """Make the loop use value as tensor i."""

    def same(self, a: Any, b: Any) -> bool:
        """Tell whether two tensors are one in memory."""
        return a is b

    def copy(self, to: Any, value: Any) -> None:
        """Copy the elements of a tensor."""
        to[...] = value

    def copy_out(self, copies: Iterable[tuple[Any, Any]]) -> None:
        """Copy tensors of the loop to the agent's memory. Each pair is a target and its source."""
        for to, value in copies:
            self.copy(to, value)

    def copy_in(self, copies: Iterable[tuple[Any, Any]]) -> None:
        """Copy from the agent's memory to tensors of the loop."""
        for to, value in copies:
            self.copy(to, value)

    def dump(self, state: dict[str, Any]) -> bytes:
        """Write the state of whatever helps to train."""
        return pickle.dumps(state)

    def load(self, blob: bytes) -> dict[str, Any]:
        """Read what dump has written."""
        state: dict[str, Any] = plain.loads(blob)
        return state


class Arrays(Model):
    """NumPy arrays by name. With parameters "shared" they are replaced in their mapping: look them up there."""

    supports_spans = True

    def __init__(self, arrays: MutableMapping[str, NDArray[Any]], policies: Mapping[str, str] | None = None) -> None:
        self._arrays, self.tensors = arrays, []
        for name, a in arrays.items():
            dtype = type_of(name, a)
            self.tensors.append(Tensor(name, a.shape, dtype, policy_of(name, dtype, policies)))
        check_policies(policies, self.tensors)
        self._policies = policies

    def __str__(self) -> str:
        return f"numpy {np.__version__}"

    def copies(self) -> list[str]:
        return copies_of(self.tensors, self._policies)

    def background_access(self) -> Access | None:
        return Access(self._tensor_of, self._slot_view) if type(self) is Arrays else None  # a subclass may copy otherwise

    def view(self, memory: Any, offset: int, tensor: Tensor) -> NDArray[Any]:
        like = self._arrays[tensor.name]
        return np.frombuffer(memory, like.dtype, like.size, offset).reshape(like.shape)

    def read(self, i: int) -> NDArray[Any]:
        return self._arrays[self.tensors[i].name]

    def write(self, i: int, value: NDArray[Any]) -> None:
        self._arrays[self.tensors[i].name] = value


def count_samples(samples: Any) -> int:
    """Return the argument samples of wrap or session as a number, which is 0 for None."""
    if samples is None:
        return 0
    try:
        count = operator.index(samples)
    except TypeError:
        count = 0
    if count < 1:
        raise ValueError(f"samples is {samples!r:.40}: pass the number of this peer's training samples, or leave it out")
    return count
