"""Ends a training loop that continues after the run is over."""

from __future__ import annotations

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


class Reason:
    """The attribute Mesh.stopped. It records that it was read; Session.stopped is the same text without that effect."""

    def __get__(self, mesh: Any, owner: Any = None) -> str:
        if mesh is None:
            return ""
        mesh.session.checked = True
        return str(mesh.session.stopped)

    def __set__(self, mesh: Any, reason: str) -> None:
        mesh.session.stopped = reason
