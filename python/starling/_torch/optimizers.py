"""PyTorch optimizers whose steps are reported to a mesh."""

from __future__ import annotations

import atexit
import logging
import sys
import weakref
from collections.abc import Callable
from typing import Any

import torch

from .._hooks import step, wrappers
from ..mesh import Mesh

log = logging.getLogger("starling")


def check(optimizer: Any, model: Any) -> None:
    """Refuse an optimizer that does not train the model."""
    if any(kind.__module__.startswith("keras.") for kind in type(optimizer).__mro__):
        raise TypeError(
            "starling.wrap takes a PyTorch optimizer, and this one is of Keras: pass "
            "callbacks=[starling.keras.MeshCallback()] to model.fit, or use starling.session in a loop of your own"
        )
    trained = {id(p) for group in optimizer.param_groups for p in group["params"]}
    others = trained - {id(p) for p in model.parameters()}
    if others == trained:
        raise ValueError(
            "the optimizer has no parameter of this model: make it from model.parameters(). If it trains master "
            "weights, which would undo averaging, use starling.session and mesh.state.add(optimizer=optimizer)"
        )
    if others:
        what = "1 tensor that is" if len(others) == 1 else f"{len(others)} tensors that are"
        log.warning(
            "the optimizer trains %s not in the model, and other peers never learn of it: to average it too, give "
            "starling one torch.nn.Module with all",
            what,
        )


def bind(optimizer: Any, mesh: Mesh) -> None:
    """Make optimizer.step report to the mesh, which the script then leaves at its end."""
    eager = torch.compiler.disable if hasattr(torch, "compiler") else lambda f: f
    with wrappers.unwrapped(optimizer) as inner:
        if "mesh" not in vars(inner):
            step.replace(inner, eager(_may_step), eager(_report))
        vars(inner)["mesh"] = mesh
    atexit.register(_leave_at_exit, weakref.ref(mesh))


def leave(mesh: Mesh) -> None:
    """Close a mesh at the end of its script, with a warning if no step has reached it."""
    error = getattr(sys, "last_value", None)
    if mesh.idle and error is None and not mesh.session.clock.skipped:
        log.warning(
            "no step of this script has reached Starling: it has trained none, or with another optimizer than that "
            "which starling.wrap got"
        )
    mesh.close(error)


def _leave_at_exit(reference: Callable[[], Mesh | None]) -> None:
    """Leave if the mesh still exists. A strong reference would keep every model and optimizer of the script alive."""
    mesh = reference()
    if mesh is not None:
        leave(mesh)


def _may_step(optimizer: Any) -> bool:
    mesh, loop = optimizer.mesh, optimizer.mesh.session.loop
    may_step = mesh.before_step() and (loop is None or loop.before_step(optimizer))
    if mesh.session.training.repeats:
        mesh.step()
    return bool(may_step)


def _report(optimizer: Any, loss: Any) -> None:
    if optimizer.mesh.session.loop is not None:
        optimizer.mesh.session.loop.after_step(optimizer)
    is_number = isinstance(loss, float) or isinstance(loss, torch.Tensor) and loss.numel() == 1
    optimizer.mesh.after_step(optimizer, loss if is_number else None)
