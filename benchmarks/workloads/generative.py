"""Workloads with a second network: a moving average, an adversary or a target."""

from __future__ import annotations

import copy
import math
from typing import Any

import torch
from torch import nn, optim
from torch.nn.functional import mse_loss, softplus

from benchmarks.workloads.task import HELD_OUT, Task, constant, mlp, move_towards, supervised

ROWS = 60_000


def ring(count: int, spread: float = 0.4) -> Any:
    """Draw points around eight centres on a circle."""
    angles = torch.randint(8, (count,)) * math.pi / 4
    return 2 * torch.stack([angles.cos(), angles.sin()], 1) + spread * torch.randn(count, 2)


def diffusion() -> Task:
    """Denoiser, judged by the moving average of its weights; Adam, constant"""
    times = torch.rand(ROWS, 1)
    noise = torch.randn(ROWS, 2)
    x = torch.cat([ring(ROWS, 0.1).lerp(noise, times), times], 1)
    model = mlp(3, 64, 64, 2, activation=nn.SiLU)
    average = copy.deepcopy(model).requires_grad_(False)
    task = supervised(model, [optim.Adam(model.parameters(), 1e-2)], (x, noise), 64, schedule=constant)
    task.after_step = lambda: move_towards(average, model, 0.006)
    task.score = lambda: mse_loss(average(x[-HELD_OUT:]), noise[-HELD_OUT:])
    return task


def gan() -> Task:
    """GAN, judged by the sliced Wasserstein distance; two Adams, linear"""
    real = ring(ROWS)
    generator = mlp(8, 48, 48, 2, activation=nn.Tanh)
    critic = mlp(2, 48, 48, 1, activation=lambda: nn.LeakyReLU(0.2))

    def loss(indexes: Any) -> Any:
        """Return a sum whose gradient for each network is that of its own loss."""
        fake = generator(torch.randn(len(indexes), 8))
        of_critic = softplus(-critic(real[indexes])) + softplus(critic(fake.detach()))
        critic.requires_grad_(False)
        of_generator = softplus(-critic(fake))
        critic.requires_grad_(True)
        return (of_critic + of_generator).mean()

    def score() -> Any:
        directions = nn.functional.normalize(torch.randn(2, 64), dim=0)
        drawn, true = ((x @ directions).sort(0).values for x in (generator(torch.randn(HELD_OUT, 8)), ring(HELD_OUT)))
        return (drawn - true).abs().mean()

    rates = {generator: 3e-4, critic: 4e-3}
    optimizers = [optim.Adam(each.parameters(), rate, (0.0, 0.9)) for each, rate in rates.items()]  # SAGAN's betas
    return Task(nn.ModuleList([generator, critic]), optimizers, ROWS, 64, loss, score)


def push(states: Any, actions: Any) -> tuple[Any, Any]:
    """Return the next positions and speeds of carts that should rest at 0, and the cost of that step."""
    speeds = states[:, 1] + 0.2 * (actions - 1) + 0.05 * torch.randn(len(states))
    following = torch.stack([states[:, 0] + 0.2 * speeds, speeds], 1).clamp(-2, 2)
    return following, following[:, 0].abs() + 0.1 * (actions != 1)


def q_learning() -> Task:
    """Q-learning from replay with a target network, judged by its policy's cost; Adam, constant"""
    states = 4 * torch.rand(ROWS, 2) - 2
    actions = torch.randint(3, (ROWS,))
    following, costs = push(states, actions)
    model = mlp(2, 64, 64, 3)
    target = copy.deepcopy(model).requires_grad_(False)

    def loss(indexes: Any) -> Any:
        expected = costs[indexes] + 0.9 * target(following[indexes]).amin(1)
        return nn.functional.smooth_l1_loss(model(states[indexes]).gather(1, actions[indexes, None])[:, 0], expected)

    def score() -> Any:
        carts = states[:HELD_OUT]
        total = 0
        for _ in range(30):
            carts, cost = push(carts, model(carts).argmin(1))
            total += cost.mean()
        return total

    task = Task(model, [optim.Adam(model.parameters(), 1e-3)], ROWS, 32, loss, score, schedule=constant)
    task.after_step = lambda: move_towards(target, model, 0.01)
    return task
