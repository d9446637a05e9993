"""Counts the optimizers that are alive after three phases."""

import gc
import weakref

import starling
import torch
from linear import step
from output import show

model, optimizers = torch.nn.Linear(4, 1), weakref.WeakSet()
for _ in range(3):
    optimizer = starling.wrap(torch.optim.Adam(model.parameters()), model)
    optimizers.add(optimizer)
    step(model, optimizer)
gc.collect()
show("alive", len(optimizers))
