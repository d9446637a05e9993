"""Starts and measures one run of alternatives.py."""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import agents
import usage
from alternatives_peer import Evaluator, Snapshot, load, snapshots
from alternatives_table import Result
from alternatives_task import PEERS, Run

PEER = str(Path(__file__).with_name("alternatives_peer.py"))
POLL = 0.25  # seconds between samples of the counters
PROBE = 4  # samples between evaluations during training, which take processor time from the peers

Check = Callable[[], bool]  # reports whether the peers are connected, and raises Failed if one has exited


@contextmanager
def under_agents(options: argparse.Namespace, scripts: Sequence[Sequence[str]]) -> Iterator[Check]:
    """Start each script through an agent."""

    def check() -> bool:
        if not all(agent.sample() for agent in started):
            raise agents.Failed("an agent has stopped before the end of the run")
        return all(len(set(re.findall(r"(?m)^joined +(\S+)", agent.log()))) == PEERS - 1 for agent in started)

    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        started = [agents.Agent(Path(folder, str(rank)), options) for rank in range(PEERS)]
        for rank, agent in enumerate(started):
            agent.start(scripts[rank], started[:1] if rank else [])
            stack.callback(agent.close)
        yield check


@contextmanager
def directly(options: argparse.Namespace, scripts: Sequence[Sequence[str]]) -> Iterator[Check]:
    """Start the scripts, and at the end kill them and the processes that they have started."""

    def kill() -> None:
        for pid in usage.descendants():
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        for process in started:
            process.wait()
        if options.logs:
            shutil.copytree(folder, options.logs / folder.name)

    def check() -> bool:
        if any(process.poll() is not None for process in started):
            raise agents.Failed(f"a peer has exited: {(folder / 'log').read_text()[:4000]}")
        return True

    started: list[subprocess.Popen[bytes]] = []
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        log = stack.enter_context((folder / "log").open("a"))
        stack.callback(kill)
        started.extend(subprocess.Popen(script, env=agents.ENVIRONMENT, stdout=log, stderr=log) for script in scripts)
        yield check


def measure(run: Run, options: argparse.Namespace, evaluator: Evaluator) -> Result:
    """Train until every peer has reached the target or the time is up."""

    def reached(snapshot: Snapshot) -> bool:
        return evaluator.reaches(snapshot, run.target)

    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "run").write_text(json.dumps(run._asdict()))
        homes = [folder / str(rank) for rank in range(PEERS)]
        for home in homes:
            home.mkdir()
        scripts = [[sys.executable, PEER, name, home.name] for home in homes]
        with (under_agents if run.system == "starling" else directly)(options, scripts) as check:
            deadline = time.monotonic() + options.timeout
            while not (check() and all((home / "ready").exists() for home in homes)):
                if time.monotonic() > deadline:
                    raise agents.Failed("the peers did not connect within --timeout")
                time.sleep(0.05)
            samples = [usage.sample()]
            start = samples[0].time
            (folder / "start").write_text(f"{start}\n")
            behind = list(homes)
            while behind and samples[-1].time < start + run.seconds:
                time.sleep(POLL)
                check()
                while behind and len(samples) % PROBE == 0 and any(map(reached, map(load, snapshots(behind[-1])[-1:]))):
                    behind.pop()
                samples.append(usage.sample())
            resident = usage.resident()
        histories = [[load(path) for path in snapshots(home)] for home in homes]

    last = max(next((s.seconds for s in history if reached(s)), float("inf")) for history in histories)
    seconds = min(last, run.seconds)
    used = usage.between(samples, start, start + seconds)
    steps = sum(max((s.steps for s in history if s.seconds <= seconds), default=0) for history in histories)
    return Result(last <= run.seconds, seconds, steps, used.sent, used.cpu, resident)
