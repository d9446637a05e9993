"""An unedited PyTorch loop that sleeps in place of computing, so that the rest of a step is overhead.

loop.py FOLDER WEIGHTS TENSORS SECONDS STEPS

A whole batch sleeps for SECONDS, and a portion in proportion to its rows. Under torchrun, the loop uses
DistributedDataParallel. Each process writes two files to FOLDER: PID.parent has the ID of its parent, and PID.json the
time at which each step has ended.
"""

from __future__ import annotations

import json
import os
import sys
import time
from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn
from torch.utils.data import DataLoader, DistributedSampler, TensorDataset

BATCH = 32  # rows


class TouchAll(torch.autograd.Function):
    """Reads one weight in the forward pass, and writes a gradient for all of them in the backward pass."""

    @staticmethod
    def forward(ctx: Any, *args: Any, **_: Any) -> Any:
        rows, *ctx.weights = args
        return ctx.weights[0][0] * rows.mean(dim=1)

    @staticmethod
    def backward(ctx: Any, *outputs: Any) -> Any:
        scale = outputs[0].sum().item()
        return (None, *[scale * weight.detach() for weight in ctx.weights])


class Sleeper(nn.Module):
    """A model of equal tensors."""

    def __init__(self, weights: int, tensors: int, seconds: float) -> None:
        super().__init__()
        self.weights = nn.ParameterList([nn.Parameter(torch.randn(weights // tensors)) for _ in range(tensors)])
        self.row_seconds = seconds / BATCH

    def forward(self, rows: Tensor) -> Any:
        time.sleep(self.row_seconds * len(rows))
        function: Any = TouchAll  # only some versions of PyTorch give apply a type
        return function.apply(rows, *self.weights)


def train(model: nn.Module, steps: int) -> list[float]:
    """Return the time at which each step has ended."""
    optimizer = torch.optim.SGD(model.parameters(), lr=1e-6)  # a usual rate would diverge within 1,000 steps
    data = TensorDataset(torch.rand(steps * BATCH, 4))
    if "TORCHELASTIC_RUN_ID" in os.environ:
        torch.distributed.init_process_group("gloo")
        ddp: Any = nn.parallel.DistributedDataParallel  # the stubs of PyTorch 1.13 lack this option
        model = ddp(model, gradient_as_bucket_view=True)
        loader = DataLoader(data, BATCH // torch.distributed.get_world_size(), sampler=DistributedSampler(data))
    else:
        loader = DataLoader(data, BATCH)
    ends = []
    for (rows,) in loader:
        optimizer.zero_grad()
        loss = model(rows).square().mean()
        loss.backward()
        optimizer.step()
        ends.append(time.perf_counter())
    return ends


def main() -> None:
    folder, weights, tensors, seconds, steps = sys.argv[1:]
    Path(folder, f"{os.getpid()}.parent").write_text(str(os.getppid()))
    torch.set_num_threads(1)
    torch.manual_seed(1)
    ends = train(Sleeper(int(weights), int(tensors), float(seconds)), int(steps))
    Path(folder, f"{os.getpid()}.json").write_text(json.dumps(ends))


if __name__ == "__main__":
    main()
