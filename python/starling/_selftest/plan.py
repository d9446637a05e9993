"""What the processes of a self-test agree on: the runs, and the files through which they report."""

from __future__ import annotations

import functools
import os
import pathlib
import time
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np

PEERS = "a", "b"
BLOCK = 5  # steps between two mixes, in the runs that are checked
POLL = 0.005  # seconds

Values = dict[str, Any]  # NumPy arrays by name
Records = Callable[[str, str], Values]  # returns what a peer has recorded under a name


class Run(NamedTuple):
    """A run of two peers."""

    recipe: str
    kind: str  # "float32" or "16-bit" if it is checked, "overhead", "layers", or what its peers divide

    def folder(self, peer: str) -> str:
        """Return the folder of a peer and its agent, relative to that of the device."""
        return f"{self.recipe}-{self.kind}/{peer}"


CHECKED = [Run(recipe, kind) for recipe in ("dpsgd", "trickle") for kind in ("float32", "16-bit")]
TIMED = [Run(recipe, "overhead") for recipe in ("auto", "trickle")]
CALLS, LOADER = SHARED = [Run("auto", kind) for kind in ("calls", "loader")]
READING = Run("auto", "layers")  # it has no agents


def save(folder: pathlib.Path, name: str, values: Values) -> None:
    """Write arrays, so that another process sees all of them or none."""
    part = folder / f"{name}.part.npz"
    np.savez(part, **values)
    os.replace(part, folder / f"{name}.npz")


def load(folder: pathlib.Path, name: str) -> Values:
    """Read what save has written."""
    with np.load(folder / f"{name}.npz") as file:
        return dict(file)


def records_in(folder: pathlib.Path, run: Run) -> Records:
    """Return the records of a run, given the folder of its device."""
    return functools.cache(lambda peer, name: load(folder / run.folder(peer), name))


def receive(folder: pathlib.Path, name: str) -> Values:
    """Wait for arrays of another process. The time limit of the device ends the wait."""
    while not (folder / f"{name}.npz").exists():
        time.sleep(POLL)
    return load(folder, name)
