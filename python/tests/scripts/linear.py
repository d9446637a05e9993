"""Trains a model with four inputs."""

import starling
import torch


def wrapped():
    model = torch.nn.Linear(4, 1)
    return model, starling.wrap(torch.optim.SGD(model.parameters(), 0.01), model)


def step(model, optimizer, x=None):
    optimizer.zero_grad()
    model(torch.ones(4) if x is None else x).square().mean().backward()
    optimizer.step()
