"""The script for --gain: python3 -m benchmarks.large.walk PARAMETERS STEPS SECONDS MODE

Every parameter takes a random walk. The script saves its measurements in walk.npz.
"""

from __future__ import annotations

import sys
import time
from typing import Any

import numpy as np
import starling
import torch

TENSOR = 1 << 20  # elements
STRIDE = 4099  # between those of the sample
RATE = 1e-4


def main(parameters: str, steps: str, seconds: str, mode: str) -> None:
    torch.manual_seed(1)
    initial = 0.1 * torch.randn(TENSOR)
    model = torch.nn.ParameterList(initial[:left].clone() for left in range(int(parameters), 0, -TENSOR))
    random = np.random.default_rng()
    noise = torch.from_numpy(random.standard_normal(2 * TENSOR, np.float32))
    optimizer = torch.optim.SGD(model.parameters(), lr=RATE)
    rows: dict[str, list[Any]] = {name: [] for name in ("began", "computed", "rate", "sample")}

    def finish_step(*_: Any) -> None:
        rows["rate"].append(optimizer.param_groups[0]["lr"])  # with the gain
        rows["computed"].append(time.monotonic())

    untyped: Any = optimizer
    untyped.register_step_post_hook(finish_step)
    starling.wrap(optimizer, model, parameters=mode)
    update = 0.0  # seconds of the optimizer, which end the step
    for step in starling.steps(int(steps)):
        rows["began"].append(time.monotonic())
        rows["sample"].append(torch.cat([p.data[::STRIDE] for p in model]).numpy())
        optimizer.param_groups[0]["lr"] = RATE * (1 - step / int(steps))
        for p in model:
            p.grad = noise[int(random.integers(TENSOR)) :][: len(p)]
        time.sleep(max(0, rows["began"][-1] + float(seconds) - update - time.monotonic()))
        before = time.monotonic()
        optimizer.step()
        update = rows["computed"][-1] - before
    np.savez("walk.npz", ended=time.monotonic(), **rows)


if __name__ == "__main__":
    main(*sys.argv[1:])
