"""Searches the bytecode of the functions on the stack for mesh.stopped."""

from __future__ import annotations

import dis
import os
import sys
from types import CodeType, FrameType
from typing import Any

from .hook import Hook

SEARCH = Hook(
    "tell whether the script checks mesh.stopped",
    "the next step raises starling.Stopped; to avoid that, read mesh.stopped once before the loop",
)
PACKAGE = os.path.dirname(os.path.dirname(__file__)) + os.sep


def caller_checks(mesh: Any) -> bool:
    """Report whether the calling code reads mesh.stopped anywhere.

    A loop that checks once per epoch may not have reached its first check yet.
    """
    with SEARCH.guard():
        example = (lambda known: known.stopped).__code__
        if not _checks(example, {"known"}) or _checks(example, {"other"}):
            raise ValueError("this Python has an unknown bytecode")
        codes, names = _callers(mesh)
        return any(_checks(code, names) for code in codes)
    return False


def _callers(mesh: Any) -> tuple[list[CodeType], set[str]]:
    """Return the code on the stack outside this package, and the names that it has for the mesh."""
    names, codes = {"mesh", "current"}, []
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        if not frame.f_code.co_filename.startswith(PACKAGE):
            codes.append(frame.f_code)
            for scope in frame.f_globals, frame.f_locals, getattr(frame.f_locals.get("self"), "__dict__", {}):
                names.update(name for name, value in list(scope.items()) if value is mesh)
        frame = frame.f_back
    return codes, names


def _checks(code: CodeType, names: set[str]) -> bool:
    """Report whether code, or a function defined in it, reads NAME.stopped for one of the names."""
    instructions = dis.get_instructions(code) if "stopped" in code.co_names else iter(())
    operands = [i.argval for i in instructions if i.opname != "EXTENDED_ARG"]
    for owner, attribute in zip(operands, operands[1:]):
        # One instruction may load two variables.
        if attribute == "stopped" and names.intersection(owner if isinstance(owner, tuple) else [str(owner)]):
            return True
    return any(_checks(c, names) for c in code.co_consts if isinstance(c, CodeType))
