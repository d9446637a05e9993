"""Wraps a second optimizer, and replaces a parameter at the end."""

import starling
import torch
from linear import step
from output import show

model = torch.nn.Linear(4, 1)
for phase in "ab":
    optimizer = starling.wrap(torch.optim.Adam(model.parameters()), model)
    show(phase, len(optimizer.state))
    step(model, optimizer)
model.bias = torch.nn.Parameter(torch.ones(1))
