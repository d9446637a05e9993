"""Runs one script for each machine, by itself, in a process group or under agents. Each writes result.json."""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from signal import SIGKILL
from typing import Any

from benchmarks.common import agents, namespaces

Results = list[dict[str, Any]]  # of each script
Commands = Sequence[Sequence[str]]


def download_model() -> None:
    """Fill the cache with the model of finetune, because the namespaces reach no other network."""
    if not os.environ.get("HF_HUB_OFFLINE"):
        fetch = "from benchmarks.common.finetune import load; load()"
        subprocess.run([sys.executable, "-c", fetch], env=agents.ENVIRONMENT, check=True)


def spawn(command: Sequence[str], folder: Path, stack: ExitStack) -> subprocess.Popen[bytes]:
    """Start a command that writes to folder/log. Its process group is killed when the stack closes."""
    with (folder / "log").open("w") as log:
        process = subprocess.Popen(
            command, cwd=folder, env=agents.ENVIRONMENT, stdout=log, stderr=log, start_new_session=True
        )

    def kill() -> None:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, SIGKILL)
        process.wait()

    stack.callback(kill)
    return process


def plain(commands: Commands, timeout: float) -> Results:
    """Run commands at once, each in a temporary directory."""
    deadline = time.monotonic() + timeout
    with ExitStack() as stack:
        folders = [Path(stack.enter_context(tempfile.TemporaryDirectory())) for _ in commands]
        running = {folder: spawn(command, folder, stack) for command, folder in zip(commands, folders)}
        while running:
            time.sleep(0.2)
            for folder, process in list(running.items()):
                if process.poll() == 0:
                    del running[folder]
                elif process.returncode or time.monotonic() > deadline:
                    why = f"exited with {process.returncode}" if process.returncode else "exceeded --timeout"
                    raise agents.Failed(f"a script has {why}: {(folder / 'log').read_text()[-2000:]}")
        results = [_result_in(folder) for folder in folders]
    return results


def in_group(commands: Commands, mbit: float, timeout: float) -> Results:
    """Run commands with the variables of a process group. With mbit, each is on a host of namespaces.enter."""
    address, device = (namespaces.address(0), namespaces.DEVICE) if mbit else (agents.LOOPBACK, "lo")
    group = [f"MASTER_ADDR={address}", "MASTER_PORT=29500", f"WORLD_SIZE={len(commands)}", "LOCAL_RANK=0"]
    members = []
    for rank, command in enumerate(commands):
        host = namespaces.limited(rank, mbit) if mbit else []
        members.append([*host, "env", *group, f"RANK={rank}", f"GLOO_SOCKET_IFNAME={device}", *command])
    return plain(members, timeout)


def under_agents(commands: Commands, mbit: float, options: argparse.Namespace, delay: float = 0) -> Results:
    """Run commands as the peers of a new run. A result also has the peak memory of its agent."""
    settings = ["train.goal=sooner", f"train.min_peers={len(commands)}", *options.set]
    options = argparse.Namespace(**{**vars(options), "set": settings})
    with agents.start(options, commands, delay, mbit) as peers:
        agents.watch(peers, interval=0.2)
        return [{**_result_in(peer.folder), "agent": peer.peak} for peer in peers]


def _result_in(folder: Path) -> dict[str, Any]:
    return dict(json.loads((folder / "result.json").read_text()))
