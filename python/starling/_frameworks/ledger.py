"""Lists the checkpoints that a trainer has written at this peer, so that a restarted script knows them."""

from __future__ import annotations

import json
import os
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from .._auto import folders
from ..mesh import Mesh

NAME = "_starling_checkpoints.json"  # the Trainer uploads no file that begins with an underscore


class Entry(NamedTuple):
    """One checkpoint."""

    step: int
    is_extra: bool  # only a stop has caused it


def is_of_run(folder: Path, mesh: Mesh) -> bool:
    """Report whether a folder has the ledger of an unfinished training of this run."""
    return _read(folder / NAME, mesh) is not None


def _read(path: Path, mesh: Mesh) -> dict[str, Entry] | None:
    may_be_new = not mesh.session.clock.reading.position and not folders.COPY  # only starling run names each run anew
    with suppress(OSError, ValueError, LookupError, TypeError, AttributeError, OverflowError):  # missing or edited
        stored = json.loads(path.read_text())
        if stored["run"] == mesh.run and not may_be_new:
            return {name: Entry(int(step), bool(is_extra)) for name, (step, is_extra) in stored["entries"].items()}
    return None


class Ledger:
    """A file in the trainer's folder. It exists until the training is complete."""

    def __init__(self, folder: str, mesh: Mesh) -> None:
        self._mesh = mesh
        self._path = Path(folder, NAME)
        self._is_local = "://" not in folder
        self.entries = _read(self._path, mesh) or {}  # by paths relative to the working directory

    def has(self, path: str) -> bool:
        """Report whether this run has written a checkpoint here, and that is still there."""
        return os.path.relpath(path) in self.entries and os.path.exists(path)

    def add(self, path: str, step: int, is_extra: bool) -> None:
        """Record a checkpoint if it was written, and forget those that are gone."""
        self.entries[os.path.relpath(path)] = Entry(step, is_extra)
        self.entries = {name: entry for name, entry in self.entries.items() if os.path.lexists(name)}
        self.write()

    @property
    def is_writable(self) -> bool:
        """Whether this process may change the folder."""
        return self._is_local and self._mesh.rank == 0 and not folders.is_restricted(self._path)

    def write(self) -> None:
        """Store the list. Without it a restart only leaves further files, so a full disk is not an error here."""
        if self.is_writable:
            part = self._path.with_suffix(f".{os.getpid()}")
            with suppress(OSError):
                try:
                    part.write_text(json.dumps({"run": self._mesh.run, "entries": self.entries}))
                    part.replace(self._path)
                finally:
                    part.unlink(missing_ok=True)

    def remove(self) -> None:
        """Delete the file."""
        if self.is_writable:
            self._path.unlink(missing_ok=True)
