"""Joins the run with a loop that has taken its first step, or stops it with the reason."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from .._agent import board
from .._auto.command import claim
from .._checks.watch import is_private
from .._clock.units import rows_of
from .._refusal import refuse
from .._summing import ranks
from .._summing.traces import is_batch_norm
from ..mesh import Mesh
from ..pytorch import join as join_mesh
from . import refusals
from .passes import Start
from .steps import Steps

MAX_LAG = 64  # steps that the other peers may have taken when this one joins; the agents keep as many sums


def join(model: Any, engine: Any, optimizers: Callable[[], list[Any]], start: Start, is_sum: bool) -> Steps:
    """Return the steps of a model in the run. engine is that of DeepSpeed, or None."""
    least = 2 if any(map(is_batch_norm, model.modules())) else 1
    rows = rows_of(start.loader) or start.size
    if not start.size:
        refuse(refusals.NO_SAMPLES)
    if rows < 2 * least:
        refuse(refusals.FEW_ROWS.format(2 * least, rows))
    claim("torch", "a loop over a DataLoader")
    state = {f"optimizer {i + 1}": each for i, each in enumerate(optimizers())}
    # The script has taken a step, so its moving average may hold views of the parameters, which must therefore stay.
    mesh = join_mesh(model, None, None, "copied", "", **state)
    _check_run(mesh)
    mesh.session.coverage = None
    mesh.session.keeps_order = True
    steps = Steps(mesh, engine, optimizers, rows, least, is_sum)
    if not steps.sharing.offers:
        refuse(refusals.DECLINED)
    return steps


def _check_run(mesh: Mesh) -> None:
    reading = mesh.session.clock.reading
    if mesh.steps or reading.position > MAX_LAG:
        refuse(refusals.NO_JOINING.format(max(mesh.steps, int(reading.position))))
    if not reading.sharing:
        refuse(refusals.NO_SHARING)
    if is_private(mesh.session.watch):
        refuse(refusals.PRIVATE)
    if ranks.from_first(partial(board.agree, "ranks", mesh.ranks)) != mesh.ranks:
        refuse(refusals.OTHER_RANKS)
