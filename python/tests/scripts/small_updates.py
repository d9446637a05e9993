"""One of two peers with different types: small_updates.py DTYPE PARAMETERS

The float32 peer moves "small" by a quarter of a bfloat16 unit, and then lets go. If the other peer rounded the move
away, further mixes would undo it. That peer moves "large" there and back, which shows when enough mixes have passed.
"""

import os
import pathlib
import sys
import time

import starling
import torch


def moved(name):
    return (model[name].float() - start).mean().item() / unit


dtype, parameters = getattr(torch, sys.argv[1]), sys.argv[2]
torch.manual_seed(1)
start, unit = (1 + torch.rand(1 << 15) / 2).bfloat16().float(), 2**-7
model = torch.nn.ParameterDict({name: torch.nn.Parameter(start.clone()) for name in ("small", "large")})
model["frozen"] = torch.nn.Parameter(torch.randn(64), requires_grad=False)
model.to(dtype)
mesh = starling.session(model, parameters=parameters)
for target in (32, 0):
    while not os.path.exists(f"../{target}"):
        if dtype != torch.float32:
            model["large"].data.copy_(start + target * unit)
        elif abs(moved("large") - target) < 1:
            pathlib.Path(f"../{target}").touch()
        elif target:
            model["small"].data.copy_(start + unit / 4)
        time.sleep(0.002)
        mesh.step()
print("moved", moved("small"), "units", flush=True)
