"""Trains a convolutional network on Fashion-MNIST with Adadelta, in a plain loop: with_adadelta.py ROWS | score"""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

import torch
from torch import nn
from torch.utils.data import DataLoader, RandomSampler

from benchmarks.unchanged import images

torch.manual_seed(0)
features = nn.Conv2d(1, 32, 3), nn.ReLU(), nn.Conv2d(32, 64, 3), nn.ReLU(), nn.MaxPool2d(2), nn.Dropout(0.25)
model = nn.Sequential(*features, nn.Flatten(), nn.Linear(9216, 128), nn.ReLU(), nn.Dropout(0.5), nn.Linear(128, 10))


def held_out_loss() -> float:
    model.eval()
    with torch.no_grad():
        losses = [nn.functional.cross_entropy(model(x), y) for x, y in DataLoader(images.load("t10k", 2000), 250)]
    return float(torch.stack(losses).mean())


def train(rows: int) -> None:
    optimizer = torch.optim.Adadelta(model.parameters())
    schedule = torch.optim.lr_scheduler.StepLR(optimizer, 1, 0.3)
    data = images.load("train", rows)
    loader = DataLoader(data, 64, sampler=RandomSampler(data, num_samples=rows))  # which may exceed those of the file
    for _ in range(3):
        model.train()
        for x, y in loader:
            optimizer.zero_grad()
            loss: Any = nn.functional.cross_entropy(model(x), y)
            loss.backward()
            optimizer.step()
        print(held_out_loss())
        schedule.step()
    Path("out").mkdir()
    torch.save(model.state_dict(), "out/model.pt")


if sys.argv[1:] == ["score"]:
    model.load_state_dict(torch.load("out/model.pt"))
    print(held_out_loss())
else:
    train(int(sys.argv[1]))
