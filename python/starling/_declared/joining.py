"""Begins to divide the batches of a loop that has joined the run, or stops it with the reason."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from .._agent import board
from .._clock.units import rows_of
from .._refusal import refuse
from .._summing import ranks
from .._summing.traces import is_batch_norm
from ..mesh import Mesh
from . import refusals
from .passes import Start
from .steps import Steps

LOOP = "a loop over a DataLoader"


def obstacle_of(model: Any, start: Start) -> str:
    """Return why the batches of a loader cannot be divided, or nothing."""
    if not start.size:
        return refusals.NO_SAMPLES
    rows, needed = _rows(start), 2 * _least(model)
    return refusals.FEW_ROWS.format(needed, rows) if rows < needed else ""


def agree_on_calls(mesh: Mesh, prefers: bool) -> bool:
    """Report whether the speaker divides calls, and stop the script if the peers cannot share at all.

    The speaker's note has its number of processes, or True for one process that divides calls. Release 0.5.0 takes
    that for 1, and its agent then learns that the peers differ.
    """
    if not mesh.session.clock.reading.sharing:
        refuse(refusals.NO_SHARING)
    agreed = ranks.from_first(partial(board.agree, "ranks", prefers or mesh.ranks))
    if agreed != mesh.ranks:
        refuse(refusals.OTHER_RANKS)
    return agreed is True


def begin(
    mesh: Mesh, model: Any, engine: Any, optimizers: Callable[[], list[Any]], start: Start, is_sum: bool
) -> Steps:
    """Return the steps of a model in the run. engine is that of DeepSpeed, or None."""
    steps = Steps(mesh, engine, optimizers, _rows(start), _least(model), is_sum)
    if not steps.sharing.offers:
        refuse(refusals.DECLINED)
    return steps


def _rows(start: Start) -> int:
    return rows_of(start.loader) or start.size


def _least(model: Any) -> int:
    return 2 if any(map(is_batch_norm, model.modules())) else 1
