"""Starts the machines of each system. Each machine has a process that starts its script again after a failure."""

from __future__ import annotations

import argparse
import importlib
import os
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

from benchmarks.common import agents, scripts
from benchmarks.faults.plan import MACHINES

TORCHRUN = [sys.executable, "-m", "torch.distributed.run", "--max-restarts=20", f"--local-addr={agents.LOOPBACK}"]


def spawn(command: list[str], home: Path, stack: ExitStack) -> None:
    home.mkdir()
    scripts.spawn(command, home, stack)


def starling(script: list[str], folder: Path, options: argparse.Namespace, stack: ExitStack) -> None:
    settings = [f"--set={setting}" for setting in options.set]
    launcher = [options.binary, "run", f"--peers={MACHINES}", "--http=", *settings, "--"]
    spawn([*launcher, sys.executable, *script], folder / "project", stack)
    stop = [options.binary, "run", "stop"]  # the peers outlast their launcher
    stack.callback(lambda: subprocess.run(stop, cwd=folder / "project", capture_output=True, check=False))


def torchrun(script: list[str], folder: Path, _: argparse.Namespace, stack: ExitStack) -> None:
    """Start an elastic group, which goes on without one machine. The first has the store of the rendezvous."""
    group = [f"--nnodes={MACHINES - 1}:{MACHINES}", "--rdzv-backend=c10d", f"--rdzv-endpoint={agents.LOOPBACK}:29400"]
    for machine in range(1, MACHINES + 1):
        timing = f"--rdzv-conf=last_call_timeout=1,keep_alive_interval=1,is_host={machine == 1}"
        spawn([*TORCHRUN, *group, timing, *script], folder / f"peer-{machine}", stack)


def torchft(script: list[str], folder: Path, options: argparse.Namespace, stack: ExitStack) -> None:
    """Start the lighthouse in this process, and a replica group for each machine."""
    os.environ.setdefault("RUST_LOG", "warn")  # the lighthouse would print each quorum between the rows of the table
    patience = int(1000 * options.patience)
    lighthouse = importlib.import_module("torchft.coordination").LighthouseServer(
        f"{agents.LOOPBACK}:0", MACHINES - 1, join_timeout_ms=patience, heartbeat_timeout_ms=patience // 2
    )
    stack.callback(lighthouse.shutdown)
    variables = [f"TORCHFT_LIGHTHOUSE={lighthouse.address()}", "TORCH_DISABLE_SHARE_RDZV_TCP_STORE=0"]  # it needs that
    for machine in range(1, MACHINES + 1):
        spawn(["env", *variables, *TORCHRUN, "--standalone", *script], folder / f"peer-{machine}", stack)


LAUNCHERS = {"starling": starling, "torchft": torchft, "torchrun": torchrun}
