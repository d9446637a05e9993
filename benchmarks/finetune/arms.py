"""The training loops of the benchmark: python3 -m benchmarks.finetune.arms TRIAL_AS_JSON RESULT_FILE [PEER]"""

from __future__ import annotations

import json
import os
import signal
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

import starling
import torch

from benchmarks.common.files import save
from benchmarks.finetune.plan import ARMS, POINTS, Trial
from benchmarks.finetune.task import PEERS, Task, copy, resident


def all_reduce(task: Task, trial: Trial) -> tuple[float, float]:
    """Return the bytes that a peer sends in an ideal ring all-reduce of 16-bit values, and the seconds for them."""
    peers = len(ARMS[trial.arm].slowness)
    size = 2 * (peers - 1) / peers * 2 * sum(p.numel() for p in task.trained)
    return size, 8 * size / (trial.mbit * 1e6)


def is_point(done: int, total: int) -> bool:
    """Select at most POINTS evenly spaced rounds, including the last."""
    return done * POINTS // total > (done - 1) * POINTS // total


def ddp(task: Task, trial: Trial) -> dict[str, Any]:
    """Average gradients at every step. Communication overlaps completely with computation."""
    slowness, optimizer, curve = ARMS[trial.arm].slowness, task.optimizer(), []
    size, transfer = all_reduce(task, trial)
    period = max(trial.pace * max(slowness), transfer)
    steps = int(trial.seconds / period)
    if trial.arm == "alone" or steps == 0:
        curve.append((0.0, task.held_out_loss()))
    for step in range(steps):
        task.step(optimizer, trial.lr * (1 - step / steps), step, range(len(slowness)))
        if is_point(step + 1, steps):
            curve.append(((step + 1) * period, task.held_out_loss()))
    measured = {"trainer": resident()} if trial.arm == "alone" else {}
    return {"curve": curve, "steps": [steps] * len(slowness), "sent": steps * size, **measured}


def diloco(task: Task, trial: Trial) -> dict[str, Any]:
    """Apply the mean of the peers' local progress with an outer optimizer, once per round."""
    slowness, curve = ARMS[trial.arm].slowness, []
    size, transfer = all_reduce(task, trial)
    period = trial.pace * max(slowness)
    local = max(1, int((trial.seconds / trial.rounds - transfer) / period))
    rounds = int(trial.seconds / (local * period + transfer))
    shared, optimizers = task.snapshot(), [task.optimizer() for _ in slowness]
    outer = torch.optim.SGD(shared, trial.outer_lr, trial.momentum, nesterov=trial.momentum > 0)
    for done in range(1, rounds + 1):
        for p in shared:
            p.grad = p.clone()
        for peer, optimizer in enumerate(optimizers):
            copy(task.trained, shared)
            for step in range((done - 1) * local, done * local):
                task.step(optimizer, trial.lr * (1 - step / (rounds * local)), step, [peer])
            for p, trained in zip(shared, task.trained):
                p.grad.sub_(trained.data, alpha=1 / len(slowness))
        outer.step()
        if is_point(done, rounds):
            copy(task.trained, shared)
            curve.append((done * (local * period + transfer), task.held_out_loss()))
    curve = curve or [(0, task.held_out_loss())]
    return {"curve": curve, "steps": [rounds * local] * len(slowness), "sent": rounds * size}


def barrier(folder: Path, peer: int) -> None:
    (folder / f"ready-{peer}").touch()
    while len(list(folder.glob("ready-*"))) < PEERS:
        time.sleep(0.02)


def first_arrival(folder: Path) -> float:
    """Return the time at which the first peer called this."""
    with suppress(FileExistsError):
        os.symlink(str(time.time()), folder / "began")  # atomic, unlike writing a file
    return float(os.readlink(folder / "began"))


def mesh_peer(task: Task, trial: Trial, folder: Path, peer: int) -> dict[str, Any]:
    """Train in real time. The agent's turns add to the pace. Peer 0 keeps snapshots and scores them afterwards."""
    pace = trial.pace * ARMS[trial.arm].slowness[peer]
    snapshots = [task.snapshot() for _ in range(POINTS if peer == 0 else 0)]
    task.step(task.optimizer(), 0, 0, [peer])  # allocates memory before the clock starts
    optimizer, times = task.optimizer(), list[float]()
    barrier(folder, peer)
    mesh = starling.session(task.model)
    began, steps, overruns = first_arrival(folder), 0, []
    while True:
        now = time.time() - began
        while len(times) < len(snapshots) and now + pace > trial.seconds * (len(times) + 1) / POINTS:
            copy(snapshots[len(times)], task.trained)
            times.append(now)
        if now + pace > trial.seconds:
            break
        loss = task.step(optimizer, trial.lr * (1 - now / trial.seconds), steps, [peer])
        spare = began + now + pace - time.time()
        if spare < 0:
            overruns.append(-spare)
        time.sleep(max(0, spare))
        mesh.step(loss)
        steps += 1
    curve = []
    for at, snapshot in zip(times, snapshots):
        copy(task.trained, snapshot)
        curve.append((at, task.held_out_loss()))
    return {"curve": curve, "steps": steps, "overruns": overruns, "trainer": resident()}


def main(settings: str, result: str, peer: str = "") -> None:
    trial, path = Trial(**json.loads(settings)), Path(result)
    task = Task(trial.method, trial.seed)
    if peer:
        save(path, mesh_peer(task, trial, path.parent, int(peer)))
        signal.pause()  # exiting would start the final average, which is after the time limit
    else:
        save(path, (diloco if trial.rounds else ddp)(task, trial))


if __name__ == "__main__":
    main(*sys.argv[1:])
