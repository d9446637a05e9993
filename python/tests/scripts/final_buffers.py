"""Follows the run's clock with buffers that every step draws anew: final_buffers.py PARAMETERS STEPS"""

import json
import sys

import starling
import torch
from torch import nn

torch.seed()
model = nn.Linear(64, 1)
model.register_buffer("mask", torch.ones(64, dtype=torch.bool))
model.register_buffer("ranges", torch.empty(0))
model.register_buffer("own", torch.randperm(64))
optimizer = torch.optim.SGD(model.parameters(), 1e-3)
optimizer = starling.wrap(optimizer, model, policies={"own": "keep"}, parameters=sys.argv[1])
for _ in starling.steps(int(sys.argv[2])):
    model.mask.copy_(torch.rand(64) < 0.5)
    model.ranges.resize_(3).normal_()
    optimizer.zero_grad()
    model(torch.randn(64) * model.mask).square().mean().backward()
    optimizer.step()
print("ended " + json.dumps({name: t.tolist() for name, t in model.state_dict().items()}) + "\n", end="", flush=True)
