"""What a workload consists of, and the parts that several have in common."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import torch
from torch import nn
from torch.nn.functional import cross_entropy
from torch.optim import lr_scheduler

HELD_OUT = 4000  # rows


def constant(optimizer: Any, steps: int) -> Any:
    return lr_scheduler.LambdaLR(optimizer, lambda _: 1.0)


def linear(optimizer: Any, steps: int) -> Any:
    return lr_scheduler.LambdaLR(optimizer, lambda step: 1 - step / steps)


def stepped(optimizer: Any, steps: int) -> Any:
    return lr_scheduler.MultiStepLR(optimizer, [steps // 2, 3 * steps // 4])


def cosine(optimizer: Any, steps: int) -> Any:
    def factor(step: int) -> float:
        return min(20 * step / steps + 0.01, 0.5 + 0.5 * math.cos(math.pi * step / steps))

    return lr_scheduler.LambdaLR(optimizer, factor)


def one_cycle(optimizer: Any, steps: int) -> Any:
    return lr_scheduler.OneCycleLR(optimizer, optimizer.param_groups[0]["lr"], total_steps=steps)


@dataclass
class Task:
    """A model with its first weights, and how a script trains it."""

    model: Any
    optimizers: list[Any]
    rows: int  # of training data
    batch: int
    loss: Callable[[Any], Any]  # of the rows with some indexes
    score: Callable[[], Any]  # on held-out data; lower is better
    steps: int = 1000
    schedule: Callable[[Any, int], Any] = linear
    clip: float = 0
    after_step: Callable[[], Any] = lambda: None
    independent_rows: bool = True  # the loss is a mean over them


def supervised(model: Any, optimizers: list[Any], data: tuple[Any, Any], batch: int, **options: Any) -> Task:
    """Return a task that predicts classes or numbers, and whose score is its held-out loss."""
    x, y = data
    criterion: Any = nn.functional.mse_loss if y.is_floating_point() else cross_entropy
    rows = len(x) - HELD_OUT

    def loss(indexes: Any) -> Any:
        return criterion(model(x[indexes]), y[indexes])

    return Task(model, optimizers, rows, batch, loss, lambda: loss(slice(rows, None)), **options)


def mlp(*sizes: int, activation: Callable[[], nn.Module] = nn.ReLU) -> nn.Sequential:
    layers = [layer for pair in zip(sizes, sizes[1:]) for layer in (nn.Linear(*pair), activation())]
    return nn.Sequential(*layers[:-1])


@torch.no_grad()
def move_towards(average: nn.Module, model: nn.Module, rate: float) -> None:
    """Update a moving average of weights."""
    for own, weights in zip(average.parameters(), model.parameters()):
        own.lerp_(weights, rate)
