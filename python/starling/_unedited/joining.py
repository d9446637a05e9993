"""Joins the run with a loop that has taken its first step, or stops it with the reason."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from torch import nn

from .._agent import gate
from .._auto.command import claim
from .._checks.watch import is_private
from .._hooks.calls import make_parameter
from .._refusal import refuse
from ..mesh import Mesh
from ..pytorch import join as join_mesh

MAX_LAG = 64  # steps that the other peers may have taken when this one joins; the agents keep as many sums
PRIVATE = "Opacus clips the gradient of each row, so its loop cannot share batches: use starling.wrap"
NO_JOINING = (
    "a loop without edits cannot skip to step {}, so it can neither join this run nor resume it: other peers train on "
    "without this one; to begin anew, add --fresh, with the script's own option to resume if it has one"
)


def model_of(called: Iterable[nn.Module], parameters: list[Any]) -> nn.Module:
    """Return one module that has all of some parameters. The outer modules come first among those called."""
    left = {id(p): p for p in parameters}
    parts: list[nn.Module] = []
    for module in called:
        if [left.pop(id(p)) for p in module.parameters() if id(p) in left]:
            parts.append(module)
    if left:  # such as a temperature, or those of a module whose forward the script calls by name
        parts.append(nn.ParameterList())
        for i, p in enumerate(left.values()):
            make_parameter(p)
            parts[-1].register_parameter(str(i), p)
    return parts[0] if len(parts) == 1 else nn.ModuleList(parts)


def join(model: nn.Module, optimizers: list[Any], loop: str) -> Mesh:
    """Return the mesh of a model. loop names the kind of loop for the user."""
    claim("torch", loop)
    state = {f"optimizer {i + 1}": each for i, each in enumerate(optimizers)}
    # The script has taken a step, so its moving average may hold views of the parameters, which must therefore stay.
    mesh = join_mesh(model, None, None, "copied", "", **state)
    if why := obstacle_of(mesh):
        refuse(why)
    commit(mesh)
    return mesh


def obstacle_of(mesh: Mesh) -> str:
    """Return why a loop that takes all steps cannot take part in a run, or an empty string."""
    position = int(mesh.session.clock.reading.position)
    if mesh.steps or position > MAX_LAG:
        return NO_JOINING.format(max(mesh.steps, position))
    return PRIVATE if is_private(mesh.session.watch) else ""


def commit(mesh: Mesh) -> None:
    """Tell the launcher and the session that the loop takes all steps, in the script's own order."""
    gate.tell_all_steps()
    mesh.session.coverage = None
    mesh.session.keeps_order = True
