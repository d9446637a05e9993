"""Ends a training loop that continues after the run is over."""

from __future__ import annotations

from typing import Any


class Stopped(SystemExit, KeyboardInterrupt):
    """Raised by a step after the run is over, unless the script checks mesh.stopped.

    A script's handler for Ctrl-C catches it, and so does a with block of the mesh. Uncaught, it exits with status 0.
    """


class Reason:
    """A text attribute that records that it was read. On the class itself it is empty."""

    def __init__(self, value: str, read: str) -> None:
        """Take the names of the owner's attributes that hold the text and the record."""
        self._value, self._read = value, read

    def __get__(self, instance: Any, owner: Any = None) -> str:
        if instance is None:
            return ""
        setattr(instance, self._read, True)
        return str(getattr(instance, self._value))

    def __set__(self, instance: Any, reason: str) -> None:
        setattr(instance, self._value, reason)
