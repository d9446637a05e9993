"""The part of a self-test in which the peers share the batches of an unedited loop, with and without --loss."""

from __future__ import annotations

import os
import pathlib
from typing import Any

import numpy as np
import torch
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

from .._calls import trial
from .._declared.loop import Loop
from .._hooks import calls
from .._session import generators
from .._summing import codes
from .._unedited.loop import Loop as CallsLoop
from ..mesh import Mesh
from ..pytorch import join
from .plan import CALLS, Run, Values, receive, save

ROWS, BATCH, EPOCHS = 67, 16, 4


def train(run: Run, folder: pathlib.Path, device: torch.device) -> None:
    """Train alone on the CPU and then with the other peer on a device, and record the weights."""
    save(folder, "start", _weights(_model()))
    reference = _model()
    _train(reference, _optimizer(reference))
    save(folder, "reference", _weights(reference))
    save(folder, "codes", {str(bits): _coding_error(bits, device) for bits in (16, codes.LEVELS, codes.SQUARES)})
    os.environ["STARLING_SOCKET"] = str(receive(folder, "agent-second")["socket"])
    model = _model().to(device)
    is_divided = _divide_calls(model) if run == CALLS else _divide_loader(model)
    save(folder, "trained", _weights(model))
    save(folder, "rows", {"divided": np.array(is_divided), "may": np.array(run != CALLS or calls.is_supported())})


def _divide_calls(model: nn.Module) -> bool:
    """Train, and report whether the peers have divided a call."""
    loop, rows = CallsLoop(), set[int]()
    optimizer = _optimizer(model)
    with generators.in_common():
        mesh = join(model, None, None, "copied", "", optimizer=optimizer)
    loop.adopt(mesh)
    loop.add(optimizer)
    with mesh, nn.modules.module.register_module_forward_pre_hook(lambda _, inputs: rows.add(len(inputs[0]))):
        _train(model, optimizer)
        loop.finish()
    return any(trial.ROWS < count < BATCH for count in rows)


def _divide_loader(model: nn.Module) -> bool:
    """Train, and report whether the peers have divided a batch."""
    Loop(False, CallsLoop(), may_attach=lambda: True).install()  # although this process has joined other runs by itself
    rows = _train(model, _optimizer(model))
    if Mesh.current is None or not Mesh.current.active:
        raise RuntimeError("the loop has not joined its run")
    return rows < ROWS * EPOCHS


def _model() -> nn.Module:
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(9, 15), nn.Tanh(), nn.Linear(15, 3))


def _weights(model: nn.Module) -> Values:
    return {name: p.detach().cpu().numpy().copy() for name, p in model.named_parameters()}


def _optimizer(model: nn.Module) -> Any:
    return torch.optim.SGD(model.parameters(), 0.5, momentum=0.5)


def _train(model: nn.Module, optimizer: Any) -> int:
    """Return the rows that the loop has seen."""
    device = next(model.parameters()).device
    torch.manual_seed(1)
    loader = DataLoader(TensorDataset(torch.randn(ROWS, 9)), BATCH, shuffle=True, generator=torch.Generator())
    rows = 0
    for _ in range(EPOCHS):
        for (batch,) in loader:
            x = batch.to(device)
            optimizer.zero_grad()
            (model(x) - x[:, :3]).square().mean().backward()
            nn.utils.clip_grad.clip_grad_norm_(model.parameters(), 0.3)
            optimizer.step()
            rows += len(x)
    return rows


def _coding_error(bits: int, device: torch.device) -> Any:
    """Return the distance between a gradient that a device has coded and decoded, and one that the CPU has."""
    values = torch.randn(8 * codes.BLOCK).to(codes.type_of(bits))
    own, reference = (
        codes.decode(codes.encode(values.clone().to(at), bits), bits).cpu().float()
        for at in (device, torch.device("cpu"))
    )
    return np.array(float((own - reference).norm() / reference.norm()))
