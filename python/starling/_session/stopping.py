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
    """The attribute Mesh.stopped. It records that it was read; Mesh._stopped has the same value without that effect."""

    def __get__(self, mesh: Any, owner: Any = None) -> str:
        if mesh is None:
            return ""
        mesh._checked = True
        return str(mesh._stopped)

    def __set__(self, mesh: Any, reason: str) -> None:
        mesh._stopped = reason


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
