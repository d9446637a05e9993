"""Compares a layer that is read with a resident copy, on the user's own device."""

from __future__ import annotations

import copy
from typing import Any

import torch
from torch import nn

from . import absent, store
from .stack import Block, Slot
from .window import window

_TORCH: Any = torch  # the stubs of old versions lack what this module needs
ROWS = 8
TOLERANCE = 0.01  # for kernels that add in any order; wrong values miss by far more


def compare(blocks: list[Block]) -> None:
    """Compare the first of some absent layers. Other layers are read between its forward and its backward pass."""
    if not blocks:
        return
    with _TORCH.inference_mode(False), torch.enable_grad():
        for slot in (slot for slot in blocks[0].slots if slot.is_absent):
            expected = _results(slot, {}, [])
            found = _results(slot, {id(blocks[0].module()): blocks[0].module()}, blocks[1:3])
            for what, values in expected.items():
                is_close = (found[what] - values).norm() <= TOLERANCE * values.norm()
                if values.isfinite().all() and not is_close:
                    cause = f'"{slot.name}" gives another {what} on {slot.parameter.device} if it is read'
                    raise store.Failures.of(cause, "report the output of starling selftest")
    window.clear()


def _results(slot: Slot, memo: dict[int, Any], others: list[Block]) -> dict[str, Any]:
    """Run a copy of the module that owns a weight. The copy is absent if memo has its layer."""
    owner: Any = slot.owner()
    width = getattr(owner, "in_features", getattr(owner, "nx", 0))  # the second is that of GPT-2
    is_linear = isinstance(owner, nn.Linear) or type(owner).__name__ == "Conv1D"
    if not is_linear:  # its inputs are unknown
        return {"value": absent.resolved(copy.deepcopy(slot.parameter.data, memo)).cpu().float()}
    memo.update({id(hooks): type(hooks)() for name, hooks in vars(owner).items() if name.endswith("_hooks")})
    twin = copy.deepcopy(owner, memo).train()
    weight = slot.parameter
    dtype = getattr(owner, "compute_dtype", None) or (weight.dtype if weight.is_floating_point() else torch.float16)
    noise = torch.randn(ROWS, width, generator=torch.Generator().manual_seed(0), device="cpu")
    x = noise.to(weight.device, dtype).requires_grad_()
    y = type(twin).forward(twin, x)
    for block in others:
        absent.resolved(next(each.parameter for each in block.slots if each.is_absent))
    (gradient,) = torch.autograd.grad(y, x, y.detach())
    return {"output": y.detach().cpu().float(), "gradient": gradient.cpu().float()}
