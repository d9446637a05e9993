"""Ends a training loop that continues after the run is over."""

from __future__ import annotations

import sys
from collections.abc import Callable
from types import TracebackType
from typing import Any

CAUSES = {
    "steps": "it has reached train.stop.steps",
    "time": "it has reached train.stop.time",
    "stopped": "the agent was stopped",
}


def explain(reason: str) -> str:
    """Return a value of Mesh.stopped in words."""
    return CAUSES.get(reason, reason)


class Stopped(SystemExit, KeyboardInterrupt):
    """Raised by a step after the run is over, unless the script checks mesh.stopped.

    A script's handler for Ctrl-C catches it, and so does a with block of the mesh. Uncaught, it exits with status 0.
    """

    def __init__(self, *args: object) -> None:
        super().__init__(*args)
        if not isinstance(sys.excepthook, _QuietExit):
            sys.excepthook = _QuietExit(sys.excepthook)


class _QuietExit:
    """Treats an uncaught Stopped as a SystemExit. From 3.14, Python would print it and end the process with SIGINT."""

    def __init__(self, report: Callable[..., object]) -> None:
        self._report = report

    def __call__(self, kind: type[BaseException], error: BaseException, traceback: TracebackType | None) -> None:
        if not isinstance(error, Stopped):
            self._report(kind, error, traceback)
            return
        for name in ("last_exc", "last_type", "last_value", "last_traceback"):  # exit handlers would see a failure
            vars(sys).pop(name, None)
        raise SystemExit(error.code)


class Reason:
    """The attribute Mesh.stopped. It records that it was read; Session.stopped is the same text without that effect."""

    def __get__(self, mesh: Any, owner: Any = None) -> str:
        if mesh is None:
            return ""
        mesh.session.checked = True
        return str(mesh.session.stopped)

    def __set__(self, mesh: Any, reason: str) -> None:
        mesh.session.stopped = reason
