"""The types by which a session refers to its Mesh, its loop and its data, whose modules it cannot import."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Protocol

from ..model import Model
from ..state import State


class Member(Protocol):
    """The public members of a Mesh that its parts use."""

    run: str
    peer: str
    name: str
    seed: int
    rank: int
    ranks: int
    steps: int
    rounds: int
    state: State
    session: Any
    connection: Any

    @property
    def model(self) -> Model:
        """The tensors that the agent works on."""


class Loop(Protocol):
    """A plain loop that follows the clock. _loops.loop implements and documents it."""

    @property
    def optimizers(self) -> list[Any]: ...
    def before_step(self, optimizer: Any) -> bool: ...
    def after_step(self, optimizer: Any) -> None: ...
    def before_turn(self, steps: int) -> None: ...
    def after_turn(self) -> None: ...
    def close(self) -> None: ...


class Sharing(Protocol):
    """A loop's part in sharing batches. _summing.sharing implements and documents it."""

    offers: bool
    common: bool

    @property
    def is_scripted(self) -> bool: ...
    @property
    def loads(self) -> bool: ...
    @property
    def may_repeat_rows(self) -> bool: ...
    def before_optimizer(self) -> None: ...
    def exchange_state(self) -> None: ...
    def before_turn(self) -> dict[str, Any]: ...
    def after_change(self) -> None: ...
    def close(self) -> None: ...


class Coverage(Protocol):
    """The record of the samples that the peers have trained. _data.coverage implements and documents it."""

    def begin_loader(self, loader: Any) -> None: ...
    def draw(self, sampler: Any, original: Iterator[list[int]]) -> Iterator[list[int]]: ...
    def separate(self) -> None: ...
    def abandon(self) -> None: ...
    def step(self) -> dict[str, Any]: ...
    def after_turn(self) -> None: ...
