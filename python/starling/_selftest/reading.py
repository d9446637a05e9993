"""The part of a self-test in which a peer reads its frozen layers when it needs them."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Callable
from importlib import import_module
from importlib.util import find_spec
from typing import Any

import numpy as np
import torch
from torch import nn

from .._layers import check
from .._layers.stack import Stack
from . import hardware
from .plan import Values

WIDTH, LAYERS, ROWS, STEPS = 256, 6, 64, 4


class _Layer(nn.Module):
    def __init__(self, frozen: nn.Module) -> None:
        super().__init__()
        self.frozen = frozen.requires_grad_(False)
        self.adapter = nn.Parameter(torch.zeros(WIDTH))

    def forward(self, x: torch.Tensor) -> Any:
        return x + self.frozen(x + self.adapter.to(x.dtype)).tanh()


def errors(device: torch.device, folder: pathlib.Path) -> Values:
    """Return for each type of weights how far reading them moves an adapter, as a share of its change."""
    if not hasattr(torch.utils, "swap_tensors"):
        return {}
    os.environ["STARLING_LAYER_CACHE"] = str(folder.absolute())
    half = hardware.half_type(device)
    kinds: dict[str, tuple[Callable[..., nn.Module], torch.dtype]] = {
        "32 bits": (nn.Linear, torch.float32),
        "16 bits": (nn.Linear, half),
    }
    if find_spec("bitsandbytes") and device.type in ("cpu", "cuda", "xpu"):
        kinds["4 bits"] = import_module("bitsandbytes").nn.LinearNF4, torch.float32
    found = {}
    for name, (linear, dtype) in kinds.items():
        resident, read = (_adapter(linear, dtype, device, reads) for reads in (False, True))
        found[name] = np.array(float((read - resident).norm() / resident.norm()))
    return found


def _adapter(linear: Callable[..., nn.Module], dtype: torch.dtype, device: torch.device, reads: bool) -> Any:
    """Train without waiting for the device, so that its copies overlap with its kernels."""
    torch.manual_seed(0)
    layers = nn.ModuleList(_Layer(linear(WIDTH, WIDTH).to(dtype)) for _ in range(LAYERS)).to(device)
    x = torch.randn(ROWS, WIDTH).to(device, dtype)
    blocks = Stack(layers, device).blocks if reads else []
    for block in blocks:
        block.evict(device)
    if not all(block.is_absent for block in blocks):
        raise RuntimeError("a layer has stayed on the device")
    check.compare(blocks)
    adapter = [p for p in layers.parameters() if p.requires_grad]
    optimizer = torch.optim.SGD(adapter, 1.0)
    for _ in range(STEPS):
        optimizer.zero_grad()
        nn.Sequential(*layers)(x).float().square().mean().backward()
        optimizer.step()
    return torch.cat([p.detach().cpu() for p in adapter])
