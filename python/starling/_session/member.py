"""The type by which the parts of a session refer to their Mesh, whose module they cannot import."""

from __future__ import annotations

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
