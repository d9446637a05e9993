"""Starts and measures one run of the benchmark."""

from __future__ import annotations

import argparse
import gc
import multiprocessing
import os
import re
import shutil
import signal
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from benchmarks.alternatives import usage
from benchmarks.alternatives.peer import Snapshot, Task, snapshots
from benchmarks.alternatives.table import Result
from benchmarks.alternatives.task import PEERS, Run
from benchmarks.common import agents

POLL = 0.25  # seconds between samples of the counters
PROBE = 4  # samples between evaluations during training, which take processor time from the peers


class Recording(NamedTuple):
    """What a run leaves for evaluation."""

    samples: list[usage.Usage]
    resident: int  # bytes
    histories: list[list[Snapshot]]  # by peer


class Peers:
    """The processes of one run, each peer with a directory of its own."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.homes = [folder / str(rank) for rank in range(PEERS)]
        self._agents: list[agents.Agent] = []
        self._trainers: list[multiprocessing.process.BaseProcess] = []
        for home in self.homes:
            home.mkdir()

    def start_agents(self, options: argparse.Namespace, stack: ExitStack) -> None:
        """Start the agents. Their script only passes the socket on to the trainer."""
        for home in self.homes:
            agent = agents.Agent(self.folder / f"agent{home.name}", options)
            script = 'ln -s "$STARLING_SOCKET" "$0" && exec sleep infinity'
            agent.start(["sh", "-c", script, str(home / "socket")], self._agents[:1])
            stack.callback(agent.close)
            self._agents.append(agent)

    def start_trainers(self, task: Task, run: Run) -> None:
        """Fork the training processes."""

        def train(rank: int) -> None:
            with (self.folder / "log").open("a") as log:
                os.dup2(log.fileno(), 1)
                os.dup2(log.fileno(), 2)
            task.train(run, rank, self.folder)

        gc.freeze()  # a trainer that walks the heap would copy the pages that all of them share
        for rank in range(PEERS):
            trainer = multiprocessing.get_context("fork").Process(target=train, args=(rank,))
            trainer.start()
            self._trainers.append(trainer)

    def check(self) -> None:
        """Raise Failed if a process has exited."""
        if not all(trainer.is_alive() for trainer in self._trainers):
            raise agents.Failed(f"a peer has exited: {(self.folder / 'log').read_text()[:4000]}")
        if not all(agent.sample() for agent in self._agents):
            raise agents.Failed("an agent has stopped before the end of the run")

    def connected(self) -> bool:
        """Report whether all peers have joined, and each agent has a link to all others."""
        links = (set(re.findall(r"(?m)^joined +(\S+)", agent.log())) for agent in self._agents)
        return all((home / "ready").exists() for home in self.homes) and all(len(s) == PEERS - 1 for s in links)

    def kill(self) -> None:
        """Kill the processes, and those that they have started."""
        for pid in usage.descendants():
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        for trainer in self._trainers:
            trainer.join()


@contextmanager
def start(task: Task, run: Run, options: argparse.Namespace) -> Iterator[Peers]:
    """Start the peers in a temporary directory, and wait until they are connected."""
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        peers = Peers(Path(folder))
        try:
            if run.system == "starling":
                peers.start_agents(options, stack)
            peers.start_trainers(task, run)
            deadline = time.monotonic() + options.timeout
            while not peers.connected():
                peers.check()
                if time.monotonic() > deadline:
                    raise agents.Failed("the peers did not connect within --timeout")
                time.sleep(0.05)
            yield peers
        finally:
            peers.kill()
            if options.logs and (peers.folder / "log").exists():
                (options.logs / peers.folder.name).mkdir(parents=True)
                shutil.copy(peers.folder / "log", options.logs / peers.folder.name)


def train(task: Task, run: Run, peers: Peers) -> list[usage.Usage]:
    """Let the peers train until all have reached the target or the time is up. Return samples of the counters."""
    samples, behind = [usage.sample()], list(peers.homes)
    (peers.folder / "start").write_text(f"{samples[0].time}\n")
    while behind and samples[-1].time < samples[0].time + run.seconds:
        time.sleep(POLL)
        peers.check()
        if len(samples) % PROBE == 0:
            while behind and any(task.reaches(latest, run.target) for latest in snapshots(behind[-1], -1)):
                behind.pop()
        samples.append(usage.sample())
    return samples


def record(task: Task, run: Run, options: argparse.Namespace) -> Recording:
    """Do a run."""
    with start(task, run, options) as peers:
        return Recording(train(task, run, peers), usage.resident(), [snapshots(home) for home in peers.homes])


def score(task: Task, run: Run, recording: Recording) -> Result:
    """Find each peer's first snapshot that reaches the target, and return the totals until the last of those."""
    samples, resident, histories = recording
    last = max(next((s.seconds for s in h if task.reaches(s, run.target)), float("inf")) for h in histories)
    seconds = min(last, run.seconds)
    used = usage.between(samples, samples[0].time, samples[0].time + seconds)
    steps = sum(max((s.steps for s in history if s.seconds <= seconds), default=0) for history in histories)
    return Result(last <= run.seconds, seconds, steps, used.sent, used.cpu, resident)
