"""The training script of all workloads. It logs no loss, as many scripts do not."""

from __future__ import annotations

import itertools
import random
import time
from collections.abc import Iterator
from contextlib import nullcontext
from typing import Any, NamedTuple

import starling
import torch
from torch.nn.utils.clip_grad import clip_grad_norm_

from benchmarks.workloads import generative, perception, tabular
from benchmarks.workloads.task import Task

# Develop a rule on the first half. Run the second only to check a finished rule.
DEVELOPMENT = [
    tabular.regression,
    tabular.deep_sgd,
    tabular.few_epochs,
    tabular.adadelta,
    tabular.schedule_free,
    tabular.lion,
    perception.lstm,
    generative.diffusion,
    generative.gan,
]
VALIDATION = [
    tabular.recommender,
    tabular.prodigy,
    tabular.muon,
    tabular.adafactor,
    perception.cnn,
    perception.vit,
    perception.contrastive,
    perception.autoencoder,
    generative.q_learning,
]
WORKLOADS = {make.__name__: make for make in DEVELOPMENT + VALIDATION}


class Trial(NamedTuple):
    """The arguments of the script."""

    workload: str
    seed: int
    pace: float = 0  # seconds to which a whole batch is stretched
    varying: bool = False  # for about half of the time, steps take five times as long
    shares: bool = False  # the loop offers to divide its rows


class Result(NamedTuple):
    """The result of one process."""

    score: float
    saving: float  # the script's samples over those that this process has trained


def paces(trial: Trial) -> Iterator[float]:
    chance = random.SystemRandom()
    slow = False
    while True:
        slow ^= trial.varying and chance.random() < (0.25 if slow else 0.05)
        yield trial.pace * (5 if slow else 1)


def train(task: Task, trial: Trial, mesh: Any) -> int:
    """Run the loop, and return the samples that it has trained. mesh is None on one machine."""
    schedulers = [task.schedule(optimizer, task.steps) for optimizer in task.optimizers]
    indexes: Any = range(task.rows)
    loader = torch.utils.data.DataLoader(indexes, task.batch, shuffle=True, drop_last=True)
    batches = itertools.chain.from_iterable(itertools.repeat(loader))
    shares = trial.shares and task.independent_rows
    pace = paces(trial)
    samples = 0
    for _ in starling.steps(task.steps):
        for rows in starling.accumulate(1, loader, share_rows=True) if shares else [next(batches)]:
            due = time.perf_counter() + next(pace) * len(rows) / task.batch
            task.loss(rows).backward()
            time.sleep(max(0.0, due - time.perf_counter()))
            samples += len(rows)
        if task.clip:
            clip_grad_norm_(task.model.parameters(), task.clip)
        for optimizer in task.optimizers:
            optimizer.step()
            optimizer.zero_grad()
        if mesh:
            mesh.step()
        for scheduler in schedulers:
            scheduler.step()
        task.after_step()
    return samples


def run(trial: Trial, socket: str = "") -> Result:
    """Train with the agent at a socket, or alone."""
    torch.set_num_threads(1)
    torch.manual_seed(0)  # the data and the first weights
    task = WORKLOADS[trial.workload]()
    torch.manual_seed(trial.seed)
    session: Any = starling.session(task.model, socket=socket) if socket else nullcontext()
    with session as mesh:
        if mesh:
            mesh.state.add(**{f"optimizer {i}": optimizer for i, optimizer in enumerate(task.optimizers)})
        samples = train(task, trial, mesh)
    task.model.eval()
    torch.manual_seed(0)
    with torch.no_grad():
        return Result(float(task.score()), task.steps * task.batch / samples)
