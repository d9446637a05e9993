"""One process of the benchmark: python3 -m benchmarks.collectives.rank SYSTEM PACE STEPS FOLDER RANK

Rank 0 prints the mean seconds of a step, or of DiLoCo's exchange after a round.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from typing import Any

import torch
from torch.distributed.algorithms.ddp_comm_hooks import powerSGD_hook

from benchmarks.links import PEERS, POWER_RANK

distributed: Any = torch.distributed  # older versions have no annotations

WIDTH = 768
BLOCK = [(WIDTH, 3 * WIDTH), (WIDTH, WIDTH), (WIDTH, 4 * WIDTH), (4 * WIDTH, WIDTH), (13 * WIDTH,)]
SHAPES = [(50257, WIDTH), (1024, WIDTH), *BLOCK * 6, (2 * WIDTH,)]  # of distilgpt2, with a block's vectors joined


class Paced(torch.nn.Module):
    """Has the tensors of distilgpt2, and yields their gradients evenly over the last two thirds of a step."""

    def __init__(self, pace: float, dtype: torch.dtype) -> None:
        super().__init__()
        self.weights = torch.nn.ParameterList(torch.zeros(shape, dtype=dtype) for shape in SHAPES)
        self.pace = pace

    def forward(self, began: float) -> Any:
        sums: list[Any] = [p.sum() for p in self.weights]
        for i, each in enumerate(sums):
            due = began + self.pace * (1 - 2 / 3 * i / len(sums))
            each.register_hook(lambda _, due=due: time.sleep(max(0, due - time.monotonic())))
        return sum(sums)


def step_of(system: str, pace: float) -> Callable[[], Any]:
    """Prepare a system without sending a whole model, and return what is timed."""
    model = Paced(pace, torch.float32 if system == "powersgd" else torch.bfloat16)
    if system == "diloco":
        update = torch.cat([p.data.flatten() for p in model.weights])
        return lambda: distributed.all_reduce(update)
    options: dict[str, Any] = {"init_sync": False, "gradient_as_bucket_view": True}
    if system == "ddp":
        options["find_unused_parameters"] = True  # DDP then has its usual buckets in the first step too
    else:
        options["bucket_cap_mb"] = 1024  # under gloo, the hook's collectives of several buckets can cross
    parallel: Any = torch.nn.parallel.DistributedDataParallel(model, **options)
    if system == "powersgd":
        hooks: Any = powerSGD_hook
        state = hooks.PowerSGDState(None, POWER_RANK, start_powerSGD_iter=2, orthogonalization_epsilon=1e-8)
        state.iter = state.start_powerSGD_iter  # the steps before it are those of DDP
        parallel.register_comm_hook(state, hooks.powerSGD_hook)
        parallel(0.0).backward()  # allocates the error and the factors
    return lambda: parallel(time.monotonic()).backward()


def main(system: str, pace: str, steps: str, folder: str, rank: str) -> None:
    distributed.init_process_group("gloo", init_method=f"file://{folder}/meet", rank=int(rank), world_size=PEERS)
    step = step_of(system, float(pace))
    distributed.barrier()
    began = time.monotonic()
    for _ in range(int(steps)):
        step()
    distributed.barrier()
    if rank == "0":
        print((time.monotonic() - began) / int(steps))
    distributed.destroy_process_group()


if __name__ == "__main__":
    main(*sys.argv[1:])
