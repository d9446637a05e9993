"""The training loops of the benchmark."""

from __future__ import annotations

import hashlib
import json
import random
import time
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from types import MethodType
from typing import Any

import starling
import torch

from benchmarks.common.files import save
from benchmarks.speedup.plan import ARMS, UNCOMPRESSED_STEPS, Result, Trial
from benchmarks.speedup.priority import accelerator, when_idle
from benchmarks.speedup.tasks import Task, load


def generator(trial: Trial, peer: int) -> torch.Generator:
    """Return the source of a peer's batches, which is the same in every arm."""
    return torch.Generator().manual_seed(1000 * trial.seed + peer)


def compute_gradient(task: Task, trial: Trial, step: int, generators: Sequence[torch.Generator]) -> None:
    """Prepare the optimizer's step on one batch from each generator."""
    for group in task.optimizer.param_groups:
        group["lr"] = trial.lr * task.schedule(step, trial.steps)
    task.optimizer.zero_grad()
    task.loss(torch.cat([torch.randint(task.rows, (task.batch,), generator=g) for g in generators])).backward()


class Pacer:
    """Extends an optimizer's steps to a given time, like a loop that waits for a GPU. The agent's turn comes on top."""

    def __init__(self, optimizer: Any) -> None:
        self.deadline, self.late = 0.0, 0
        step = optimizer.step

        def paced(_: Any) -> None:
            step()
            spare = self.deadline - time.monotonic()
            self.late += spare < 0
            time.sleep(max(0, spare))

        optimizer.step = MethodType(paced, optimizer)


def diloco(task: Task, trial: Trial, generators: Sequence[torch.Generator]) -> None:
    """Train one peer after the other in each round, and apply their mean progress with the outer optimizer."""
    trained = task.optimizer.param_groups[0]["params"]
    shared = [p.detach().clone() for p in trained]
    outer = torch.optim.SGD(shared, trial.outer_lr, trial.momentum, nesterov=trial.momentum > 0)
    states: list[Any] = [defaultdict(dict) for _ in generators]
    for done in range(trial.rounds):
        for p in shared:
            p.grad = p.clone()
        for task.optimizer.state, batches in zip(states, generators):
            for step in range(done * trial.steps // trial.rounds, (done + 1) * trial.steps // trial.rounds):
                compute_gradient(task, trial, step, [batches])
                task.optimizer.step()
            for p, own in zip(shared, trained):
                p.grad.sub_(own.data, alpha=1 / trial.peers)
                own.data.copy_(p)
        outer.step()
        for p, own in zip(shared, trained):
            own.data.copy_(p)


class PowerSGD:
    """Replaces the mean gradient by its approximation of a low rank. The method is linear, so one process suffices."""

    def __init__(self, parameters: Sequence[Any], rank: int) -> None:
        self._matrices = [(p, torch.zeros_like(p), torch.randn(p.shape[1], rank)) for p in parameters if p.dim() == 2]

    def compress(self) -> None:
        for p, error, right in self._matrices:
            left = torch.linalg.qr(error.add_(p.grad) @ right).Q
            torch.mm(error.T, left, out=right)
            error.sub_(torch.mm(left, right.T, out=p.grad))


def unpaced(task: Task, trial: Trial) -> Result:
    """Train alone, or as DDP does on the batches of all peers. BatchNorm then sees them all, as SyncBatchNorm does."""
    generators = [generator(trial, peer) for peer in range(trial.peers)]
    if trial.rounds:
        diloco(task, trial, generators)
    else:
        power = PowerSGD(task.optimizer.param_groups[0]["params"] if trial.rank else [], trial.rank)
        for step in range(trial.steps):
            compute_gradient(task, trial, step, generators)
            if step >= UNCOMPRESSED_STEPS:
                power.compress()
            task.optimizer.step()
    with torch.no_grad():
        return Result(task.held_out_loss(), [trial.steps] * trial.peers, 0)


def fingerprint(model: Any) -> str:
    """Hash the parameters and the buffers, except counters."""
    digest = hashlib.sha256()
    for tensor in model.state_dict().values():
        if tensor.is_floating_point():
            digest.update(tensor.contiguous().numpy())
    return digest.hexdigest()


def mesh_peer(task: Task, trial: Trial, folder: Path, peer: int) -> dict[str, Any]:
    """Train in real time. Times are comparable between peers, because they share the machine's monotonic clock."""
    arm, pacer, device = ARMS[trial.arm], Pacer(task.optimizer), accelerator()
    batches, noise, starts = [generator(trial, peer)], random.Random(f"{trial.seed} {peer}"), []
    starling.wrap(task.optimizer, task.model)
    for step in starling.steps(trial.steps):
        starts.append(time.monotonic())
        pacer.deadline = starts[-1] + trial.pace / arm.speeds[peer] * (1 + noise.uniform(-arm.jitter, arm.jitter))
        device.submit(compute_gradient, task, trial, step, batches).result()
        task.optimizer.step()
    ended = time.monotonic()
    (folder / f"ended-{peer}").touch()
    while len(list(folder.glob("ended-*"))) < trial.peers:  # scoring would take cores from the peers that still train
        time.sleep(0.05)
    model = fingerprint(task.model)
    measured = {"began": min(starts, default=ended), "ended": ended, "steps": len(starts), "late": pacer.late}
    measured["computed"] = max(starts[:-1], default=ended) + trial.pace  # the last iteration follows the final model
    try:
        (folder / f"scored-{model}").touch(exist_ok=False)
    except FileExistsError:  # another peer scores the same bits
        return {**measured, "model": model}
    return {**measured, "model": model, "loss": when_idle(torch.no_grad()(task.held_out_loss))}


def main(settings: str, images: str, results: str, peer: str = "") -> None:
    trial, folder = Trial(*json.loads(settings)), Path(results)
    task = when_idle(lambda: load(trial.task, trial.seed, Path(images)))
    save(folder / f"result{peer}.json", mesh_peer(task, trial, folder, int(peer)) if peer else unpaced(task, trial))
