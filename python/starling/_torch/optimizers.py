"""PyTorch optimizers whose steps are reported to a mesh."""

from __future__ import annotations

import functools
import logging
from types import MethodType
from typing import Any

import torch

from .._hooks import wrappers
from ..mesh import Mesh

log = logging.getLogger("starling")


def check(optimizer: Any, model: Any) -> None:
    """Refuse an optimizer that does not train the model."""
    trained = {id(p) for group in optimizer.param_groups for p in group["params"]}
    others = trained - {id(p) for p in model.parameters()}
    if others == trained:
        raise ValueError(
            "the optimizer has no parameter of this model: make it from model.parameters(). If it trains master "
            "weights, which would overwrite every mix, use starling.session and mesh.state.add(optimizer=optimizer)"
        )
    if others:
        what = "1 tensor that is" if len(others) == 1 else f"{len(others)} tensors that are"
        log.warning(
            "the optimizer trains %s not in the model, and other peers never learn of it: to exchange it too, give "
            "starling one torch.nn.Module with all",
            what,
        )


def bind(optimizer: Any, mesh: Mesh) -> None:
    """Make optimizer.step report to the mesh."""
    with wrappers.unwrapped(optimizer) as inner:
        _bind(inner, mesh)


def _bind(optimizer: Any, mesh: Mesh) -> None:
    step, again = optimizer.step, "mesh" in vars(optimizer)
    eager = torch.compiler.disable if hasattr(torch, "compiler") else lambda f: f
    before, report = eager(Mesh.before_step), eager(_report)

    @functools.wraps(step)  # schedulers leave a mark there, and look for it
    def step_and_mix(self: Any, *args: Any, **options: Any) -> Any:
        if not before(self.mesh):
            return None
        result = step(*args, **options)
        # Only with a closure does PyTorch define the result as the loss.
        closure = options.get("closure", args[0] if args else None)
        report(self, result if callable(closure) else None)
        return result

    optimizer.__dict__["mesh"] = mesh
    if not again:
        optimizer.__dict__["step"] = MethodType(step_and_mix, optimizer)


def _report(optimizer: Any, loss: Any) -> None:
    if isinstance(loss, torch.Tensor) and loss.numel() == 1:
        loss = loss.item()
    optimizer.mesh.after_step(optimizer, loss if isinstance(loss, float) else None)
