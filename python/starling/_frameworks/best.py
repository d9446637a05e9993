"""A trainer's best weights. They are a part of the training state, because a joining peer lacks the file."""

from __future__ import annotations

import logging
import os
from collections.abc import Callable
from typing import Any

from .._auto import folders
from .._devices.shards import is_sharded
from .._restore import weights
from .._summing import ranks
from ..mesh import Mesh
from .ledger import Ledger

log = logging.getLogger("starling")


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

    def write_missed(self, path: str, ledger: Ledger, save: Callable[[], object]) -> None:
        """Write the best checkpoint unless this peer has it. save writes the model to path. This is a collective."""
        if ranks.from_first(lambda: ledger.has(path) or folders.is_restricted(path)):
            return
        if self.values:
            self._save_in_model(save)
            ranks.gather(None)  # the other ranks read what the first has written
        elif not os.path.exists(path):
            log.warning("this peer has missed the best checkpoint, %s: take the files of another peer", path)

    def _save_in_model(self, save: Callable[[], object]) -> None:
        weights.exchange(self.values, weights.trained(self._model))
        try:
            save()
        finally:
            weights.exchange(self.values, weights.trained(self._model))
