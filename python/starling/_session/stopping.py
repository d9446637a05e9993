"""Ends a training loop that continues after the run is over."""

from __future__ import annotations

import dis
import os
import sys
from types import CodeType, FrameType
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


def caller_checks(mesh: Any) -> bool:
    """Report whether the calling code reads mesh.stopped anywhere.

    A loop that checks once per epoch may not have reached its first check yet.
    """
    names, codes = {"mesh", "current"}, []
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        if not frame.f_code.co_filename.startswith(os.path.dirname(os.path.dirname(__file__)) + os.sep):
            codes.append(frame.f_code)
            for scope in frame.f_globals, frame.f_locals, getattr(frame.f_locals.get("self"), "__dict__", {}):
                names.update(name for name, value in list(scope.items()) if value is mesh)
        frame = frame.f_back
    return any(_checks(code, names) for code in codes)


def _checks(code: CodeType, names: set[str]) -> bool:
    """Report whether code, or a function defined in it, reads NAME.stopped for one of the names."""
    instructions = dis.get_instructions(code) if "stopped" in code.co_names else iter(())
    operands = [i.argval for i in instructions if i.opname != "EXTENDED_ARG"]
    for owner, attribute in zip(operands, operands[1:]):
        # One instruction may load two variables.
        if attribute == "stopped" and names.intersection(owner if isinstance(owner, tuple) else [str(owner)]):
            return True
    return any(_checks(c, names) for c in code.co_consts if isinstance(c, CodeType))
