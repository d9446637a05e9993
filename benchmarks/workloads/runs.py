"""Runs a workload alone, or with real agents."""

from __future__ import annotations

import argparse
import json
import multiprocessing
import os
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from benchmarks.common import agents, files
from benchmarks.workloads import script
from benchmarks.workloads.script import Result, Trial

# Importing PyTorch takes longer than a workload, so each script is a fork of one process that has done so.
PROCESSES = multiprocessing.get_context("forkserver")
PROCESSES.set_forkserver_preload(["benchmarks.workloads.preloaded"])


class Arm(NamedTuple):
    """The peers of a run."""

    peers: int
    varying: bool = False
    shares: bool = False
    settings: tuple[str, ...] = ()


ARMS = {
    "2": Arm(2),
    "4": Arm(4),
    "8": Arm(8),
    "varying": Arm(4, varying=True),
    "trickle": Arm(4, settings=("train.recipe=trickle",)),
    # The steps are so short that the peers would otherwise prefer the gain.
    "shared": Arm(4, shares=True, settings=("train.batches=shared",)),
}


def run_script(trial: Trial, folder: Path, socket: str) -> None:
    with (folder / "script.log").open("w") as log:
        os.dup2(log.fileno(), 2)
    files.save(folder / "result.json", script.run(trial, socket))


@contextmanager
def started(trial: Trial, folder: Path, socket: str = "") -> Iterator[Any]:
    process = PROCESSES.Process(target=run_script, args=(trial, folder, socket))
    process.start()
    try:
        yield process
    finally:
        process.kill()


def result_in(folder: Path) -> Result:
    if not (folder / "result.json").exists():
        raise agents.Failed(f"a script has failed: {(folder / 'script.log').read_text()[-2000:]}")
    return Result(*json.loads((folder / "result.json").read_text()))


def alone(workload: str, seed: int) -> list[Result]:
    with tempfile.TemporaryDirectory() as folder, started(Trial(workload, seed), Path(folder)) as process:
        process.join()
        return [result_in(Path(folder))]


def together(workload: str, seed: int, arm: Arm, options: argparse.Namespace) -> list[Result]:
    """Return the result of each peer."""
    pace = options.pace * arm.peers
    trial = Trial(workload, seed, pace, arm.varying, arm.shares)
    settings = ["train.goal=sooner", f"train.min_peers={arm.peers}"]
    settings += [f"train.seed={seed}", "observe.events.level=window", *arm.settings, *options.set]
    logs = options.logs and options.logs / f"{workload}-{seed}"
    own = argparse.Namespace(**{**vars(options), "set": settings, "logs": logs})
    with agents.start(own, [[]] * arm.peers) as peers, ExitStack() as stack:
        agents.watch(peers, lambda: all(peer.socket.exists() for peer in peers))
        scripts = [stack.enter_context(started(trial, peer.folder, str(peer.socket))) for peer in peers]
        agents.watch(peers, lambda: not any(each.is_alive() for each in scripts), interval=0.2)
        for each in scripts:
            each.join()
        results = [result_in(peer.folder) for peer in peers]
    return results
