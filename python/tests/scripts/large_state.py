"""A loop with short steps, whose optimizer has a large state. The script of peer-2 exits once."""

import json
import os
import pathlib
import sys
import time

import starling
import torch

STEPS, DEATH, BALLAST = map(int, sys.argv[1:])  # the last in bytes
torch.manual_seed(0)
model = torch.nn.Linear(8, 1)
optimizer = starling.wrap(torch.optim.Adam(model.parameters(), 0.01), model)
passes = {}
for step in starling.steps(STEPS):
    for _ in starling.accumulate(4):
        time.sleep(0.025)
        passes[int(step)] = passes.get(step, 0) + 1
        (model(torch.randn(4, 8)) - 1).square().mean().backward()
    optimizer.step()
    optimizer.zero_grad()
    if step == 0:
        optimizer.state[model.weight]["ballast"] = torch.zeros(BALLAST // 4)
    if step >= DEATH and "peer-2" in os.getcwd() and not os.path.exists("died"):
        pathlib.Path("died").touch()
        os._exit(1)
pathlib.Path("result.json").write_text(json.dumps({"weights": model.weight.tolist(), "passes": passes}))
