"""The script's part in starling run --verify. It takes a few steps, prints a record of them, and goes no further.

The first steps are compared with those of another run, and the last ones are timed. cmd/starling/run_verify.go reads
the record.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from .._agent import board
from .._hooks import signals
from .member import Member

MARK = "starling-verification"
STDERR = 2
WITHOUT_STATISTICS = 4  # the compared steps in which BatchNorm uses its running statistics
COMPARED = 6
STEPS = 11
PATIENCE = 600.0  # seconds for which a script waits for the launcher to end it

_gradients: dict[int, dict[str, Any]] = {}
_steps: list[dict[str, float]] = []
_current = {"work": 0.0, "exchange": 0.0}
_facts: dict[str, bool] = {}


def is_wanted() -> bool:
    """Report whether this process belongs to a verification."""
    return board.VERIFY in os.environ


def compares() -> bool:
    """Report whether the gradient of the current step is compared."""
    return len(_steps) < COMPARED and is_wanted()


def uses_statistics() -> bool:
    """Report whether BatchNorm works as in training."""
    return len(_steps) >= WITHOUT_STATISTICS


def record(number: int, gradient: list[float], update: list[float] | None) -> None:
    """Record the sketches of a step of the script. The optimizer's update may be unknown."""
    _gradients[number] = {"step": number, "sketch": gradient, "update": update, "batch_norm": uses_statistics()}


def note(fact: str) -> None:
    """Record something that explains a difference: noise, batch_norm or half."""
    _facts[fact] = True


def spend(purpose: str, seconds: float) -> None:
    """Count some time of the current step as work or as exchange."""
    _current[purpose] += seconds


@contextmanager
def exchanging() -> Iterator[None]:
    """Count the coding of a gradient, or a wait for the agent."""
    began = time.perf_counter()
    yield
    spend("exchange", time.perf_counter() - began)


def count_step(mesh: Member) -> None:
    """End a step. The last one does not return."""
    if not is_wanted():
        return
    clock = mesh.session.clock
    position = clock.reading.position - clock.origin
    _steps.append({"time": time.perf_counter(), "position": position, **_current})
    _current.update(work=0.0, exchange=0.0)
    is_near_end = 0 < clock.length <= position + 2 * max(position / len(_steps), 1)  # the script would go on to save
    if mesh.rank == 0 and (len(_steps) == STEPS or is_near_end):
        timed = _steps[min(COMPARED, max(len(_steps) - 2, 0)) :]
        for part in (
            *({"gradients": [each]} for each in _gradients.values()),
            {"steps": timed, **_facts, "complete": True},
        ):
            os.write(STDERR, f"\n{MARK} {json.dumps(part, separators=(',', ':'))}\n".encode())  # at most 4096 bytes
        mesh.connection.drop()  # the agent would wait for another step before it stops
        signals.die_of_termination()
        time.sleep(PATIENCE)
        os._exit(1)
