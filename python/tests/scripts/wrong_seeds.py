"""Splits its data without a seed, and draws its batches with the same seed at every peer."""

import time

import torch
from linear import step, wrapped

parts = torch.utils.data.random_split(range(100), [80, 20])
stream = torch.Generator().manual_seed(1)
model, optimizer = wrapped()
while True:
    step(model, optimizer, torch.randn(4, generator=stream))
    time.sleep(0.01)
