"""PyTorch optimizers whose steps are reported to a mesh."""

from __future__ import annotations

import functools
import logging
from types import MethodType
from typing import Any

import torch

from .._hooks import wrappers
from .._session.watch import ModuleWatch, local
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
    report, interrupt, before = eager(_report), eager(Mesh._interrupt), eager(ModuleWatch.before_step)

    @functools.wraps(step)  # schedulers leave a mark there, and look for it
    def step_and_mix(self: Any, *args: Any, **options: Any) -> Any:
        if self.mesh._stopped:
            return interrupt(self.mesh)
        before(self.mesh._watch)
        result = step(*args, **options)
        # Only with a closure does PyTorch define the result as the loss.
        closure = options.get("closure", args[0] if args else None)
        report(self, result if callable(closure) else None)
        return result

    optimizer.__dict__["mesh"] = mesh
    if not again:
        optimizer.__dict__["step"] = MethodType(step_and_mix, optimizer)


def _report(optimizer: Any, loss: Any) -> None:
    mesh = optimizer.mesh
    if mesh._active and _skipped(optimizer):
        mesh.push(steps=0)  # the agent still gets its turn, so that it can stop the script
        mesh.pull()
        return
    if isinstance(loss, torch.Tensor) and loss.numel() == 1:
        loss = loss.item()
    mesh.step(loss if isinstance(loss, float) and mesh._loss is None else None)


def _skipped(optimizer: Any) -> bool:
    """Report whether the step has left the parameters as they were."""
    if getattr(optimizer, "found_inf", None):  # GradScaler tells a fused optimizer of an overflow
        return True
    watch = optimizer.mesh._watch
    gradients = [p.grad for group in optimizer.param_groups for p in group["params"] if p.grad is not None]
    if not gradients:
        return not watch.updated()
    if gradients[0].device.type != "cpu" or watch.moved():  # a comparison would wait for the device
        return False
    return not any(g.is_sparse or local(g).any() for g in gradients)
