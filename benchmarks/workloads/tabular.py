"""Workloads on generated tables, most of which differ in their optimizer."""

from __future__ import annotations

from typing import Any

import torch
from torch import nn

from benchmarks.workloads.task import HELD_OUT, Task, constant, cosine, mlp, stepped, supervised

optim: Any = torch.optim  # the oldest supported PyTorch lacks Muon and Adafactor


def classes(rows: int = 60_000, mislabelled: float = 0) -> tuple[Any, Any]:
    """Return rows of 24 features, which a random network assigns to 8 classes."""
    x = torch.randn(rows + HELD_OUT, 24)
    hidden = torch.tanh(x @ torch.randn(24, 16) / 3)
    y = (hidden @ torch.randn(16, 8)).argmax(1)
    return x, torch.where(torch.rand(len(y)) < mislabelled, torch.randint_like(y, 8), y)


def regression() -> Task:
    """Correlated features; plain SGD near its highest stable rate, stepped"""
    x = 0.3 + torch.randn(50_000, 32) / torch.arange(1, 33).sqrt()
    y = x @ torch.randn(32, 1) + (2 * x[:, :1]).sin() + 0.3 * torch.randn(len(x), 1)
    model = mlp(32, 64, 1)
    return supervised(model, [optim.SGD(model.parameters(), 0.08)], (x, y), 32, schedule=stepped)


def deep_sgd() -> Task:
    """Five layers without normalisation; SGD with momentum, stepped"""
    model = mlp(24, 64, 64, 64, 64, 8)
    optimizer = optim.SGD(model.parameters(), 0.1, momentum=0.9, weight_decay=1e-4)  # the usual recipe for ResNets
    return supervised(model, [optimizer], classes(), 64, schedule=stepped)


def few_epochs() -> Task:
    """Few rows with wrong labels, which more epochs would overfit; AdamW, linear"""
    model = mlp(24, 128, 128, 8)
    return supervised(model, [optim.AdamW(model.parameters(), 2e-3)], classes(1600, 0.2), 8)


def adadelta() -> Task:
    """Classifier; Adadelta, stepped"""

    def schedule(optimizer: Any, steps: int) -> Any:
        return optim.lr_scheduler.StepLR(optimizer, steps // 6, 0.7)  # the factor of PyTorch's example for MNIST

    model = mlp(24, 96, 96, 8)
    return supervised(model, [optim.Adadelta(model.parameters())], classes(), 64, schedule=schedule, steps=600)


def schedule_free() -> Task:
    """Classifier; Schedule-Free AdamW"""
    from schedulefree import AdamWScheduleFree

    model = mlp(24, 96, 96, 8)
    optimizer = AdamWScheduleFree(model.parameters(), 2e-2, warmup_steps=80)
    optimizer.train()
    task = supervised(model, [optimizer], classes(), 32, schedule=constant, steps=600)
    held_out_loss = task.score

    def score() -> Any:
        optimizer.eval()
        return held_out_loss()

    task.score = score
    return task


def prodigy() -> Task:
    """Classifier; Prodigy, cosine"""
    from prodigyopt import Prodigy

    model = mlp(24, 96, 96, 8)
    schedule = optim.lr_scheduler.CosineAnnealingLR
    return supervised(model, [Prodigy(model.parameters())], classes(), 32, schedule=schedule, steps=600)


def lion() -> Task:
    """Classifier; Lion, cosine"""
    from lion_pytorch import Lion

    model = mlp(24, 96, 96, 8)
    return supervised(model, [Lion(model.parameters(), 2e-3, weight_decay=0.1)], classes(), 64, schedule=cosine)


def muon() -> Task:
    """Classifier; Muon for the hidden layer and AdamW for the rest, linear"""
    model: Any = mlp(24, 48, 48, 8)
    hidden = model[2].weight
    rest = [p for p in model.parameters() if p is not hidden]
    return supervised(model, [optim.Muon([hidden], 0.02), optim.AdamW(rest, 3e-3)], classes(), 64)


def adafactor() -> Task:
    """Classifier; Adafactor, linear"""
    model = mlp(24, 96, 96, 8)
    return supervised(model, [optim.Adafactor(model.parameters())], classes(), 32)


class Factors(nn.Module):
    """Predicts a rating from the numbers of a user and an item."""

    def __init__(self, rank: int, scale: float) -> None:
        super().__init__()
        self.users = nn.Parameter(scale * torch.randn(2000, rank))
        self.items = nn.Parameter(scale * torch.randn(400, rank))

    def forward(self, pairs: Any) -> Any:
        return (self.users[pairs[:, 0]] * self.items[pairs[:, 1]]).sum(1)


def recommender() -> Task:
    """Matrix factorisation, in which a step touches few rows; Adam, linear"""
    pairs = torch.stack([torch.randint(count, (70_000,)) for count in (2000, 400)], 1)
    ratings = Factors(4, 0.7)(pairs).detach() + 0.3 * torch.randn(len(pairs))
    model = Factors(8, 0.1)
    return supervised(model, [optim.Adam(model.parameters(), 0.02)], (pairs, ratings), 256)
