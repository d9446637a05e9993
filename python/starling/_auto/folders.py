"""Lets only the speaker's trainer write outside the peer's own copy of the project.

Any other folder may be shared. Within its copy every peer writes, so that it has all files if it takes over.
"""

from __future__ import annotations

import logging
import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from .._agent import board
from .._hooks.patches import around, by_name

log = logging.getLogger("starling")

COPY = os.environ.get("STARLING_COPY", "")  # empty if the peer trains in a folder of the user

_announced: list[str] = []
_restricted: set[type] = set()


def may_write(path: Any) -> bool:
    """Report whether this peer may write to a path or URL."""
    if not isinstance(path, (str, os.PathLike)):
        return True
    if COPY and "://" not in str(path) and Path(path).resolve().is_relative_to(Path(COPY).resolve()):
        return True
    speaks = board.ask().speaks
    if speaks and COPY and not _announced:
        _announced.append(str(path))
        log.warning("%s is outside the project, so only this peer writes there, and the files stay there", path)
    return speaks


def is_restricted(path: Any) -> bool:
    """Report whether the trainers leave a path alone at this peer. Only starling run makes them do that."""
    return bool(_restricted) and not may_write(path)


def restrict(cls: type, methods: str, path_of: Callable[[dict[str, Any]], Any]) -> None:
    """Make some methods do nothing unless the peer may write. path_of gets their arguments by name."""

    def write(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        return original(*args, **options) if may_write(path_of(by_name(original, args, options))) else None

    _restricted.add(cls)
    for name in methods.split():
        around(cls, name, write)


def torch(module: Any) -> None:
    """Patch torch."""
    _announce_saves(module, "save", "f")


def safetensors(module: Any) -> None:
    """Patch safetensors.torch."""
    _announce_saves(module, "save_file", "filename")


def _announce_saves(module: Any, function: str, parameter: str) -> None:
    """Tell _startup/_starling_writes.py of the path that a function writes in native code."""

    def save(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        sys.audit("starling.save", by_name(original, args, options).get(parameter))
        return original(*args, **options)

    around(module, function, save)


def tensorboard(module: Any) -> None:
    """Patch the module of a SummaryWriter."""

    def create(original: Callable[..., Any], folder: str, *args: Any, **options: Any) -> Any:
        if may_write(folder):
            return original(folder, *args, **options)
        return _LateWriter(folder, lambda: original(folder, *args, **options))

    around(module, "EventFileWriter", create)


class _LateWriter:
    """An EventFileWriter that creates its file when the peer has become the speaker."""

    def __init__(self, folder: str, create: Callable[[], Any]) -> None:
        self._folder = folder
        self._create = create
        self._writer: Any = None

    def get_logdir(self) -> str:
        return self._folder

    def add_event(self, event: Any) -> None:
        if may_write(self._folder):
            self._writer = self._writer or self._create()
            self._writer.add_event(event)

    def flush(self) -> None:
        if self._writer:
            self._writer.flush()

    def close(self) -> None:
        if self._writer:
            self._writer.close()
