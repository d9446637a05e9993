"""A trainer's best weights. They are a part of the training state, because a joining peer lacks the file."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from .._devices.shards import is_sharded
from .._restore import weights
from ..mesh import Mesh


class BestWeights:
    """A copy in the host's memory. There is none if the ranks of a group divide the model."""

    def __init__(self, mesh: Mesh) -> None:
        self._model = mesh.model
        self._is_whole = not hasattr(mesh.model, "division") and not any(map(is_sharded, mesh.session.watch.parts()))
        self.values: list[Any] = []

    def keep(self) -> None:
        """Copy the current weights."""
        self.values = []  # before the next copy takes its memory
        if self._is_whole:
            self.values = weights.on_host(weights.trained(self._model))

    def load(self, values: Any) -> None:
        """Take the values of a training state."""
        if values and self._is_whole:
            weights.check(values, weights.trained(self._model))
        self.values = values if self._is_whole else []

    @contextmanager
    def in_model(self) -> Iterator[None]:
        """Give the model those weights for a time, so that its trainer can save them."""
        weights.exchange(self.values, weights.trained(self._model))
        try:
            yield
        finally:
            weights.exchange(self.values, weights.trained(self._model))
