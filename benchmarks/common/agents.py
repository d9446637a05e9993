"""Runs `starling exec` peers on loopback or in namespaces, under a memory cap, and measures them. Linux only."""

from __future__ import annotations

import argparse
import json
import os
import re
import resource
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from benchmarks import ROOT
from benchmarks.common import latency, namespaces

ENVIRONMENT = {
    **{name: value for name, value in os.environ.items() if not name.startswith("STARLING_")},
    "OMP_NUM_THREADS": "1",
    "GLOO_SOCKET_IFNAME": "lo",
    "TOKENIZERS_PARALLELISM": "false",
    "TORCH_DISABLE_SHARE_RDZV_TCP_STORE": "1",  # or torchrun's new processes read the addresses of the dead ones
    "PYTHONPATH": os.pathsep.join([str(ROOT / "python"), str(ROOT)]),  # scripts run in their agents' directories
}
# For large PyTorch models. glibc would return the gradients' memory after every step, and the page faults cost more
# than the step.
KEEP_HEAP = {"MALLOC_MMAP_MAX_": "0", "MALLOC_TRIM_THRESHOLD_": str(1 << 32), "MALLOC_ARENA_MAX": "1"}
LOOPBACK = "127.0.0.1"
RESERVE = 500e6  # bytes of available memory below which a run is aborted


class Failed(Exception):
    """A run did not finish."""


def memory(file: str, field: str) -> int:
    """Return a field of a file in /proc, in bytes. It is 0 for a process that has exited."""
    found = re.search(rf"{field}:\s*(\d+) kB", Path("/proc", file).read_text())
    return 1024 * int(found[1]) if found else 0


def program(name: str) -> str:
    """Parse an option that names a program."""
    path = shutil.which(name)
    if path is None:
        raise argparse.ArgumentTypeError(f"{name} is not a program: run make build")
    return os.path.abspath(path)


def add_options(parser: argparse.ArgumentParser) -> None:
    """Add the options that start reads."""
    available = memory("meminfo", "MemAvailable") / 1e9
    parser.add_argument("--binary", type=program, default=str(ROOT / "bin/starling"), help="default: bin/starling")
    parser.add_argument("--memory", type=float, default=0.9 * available, help="GB; a process may allocate this / peers")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="configures the agents")
    parser.add_argument("--timeout", type=float, default=1800, help="seconds for one run")
    parser.add_argument("--logs", type=Path, help="a directory that receives the agents' output and events")


def capped(command: Sequence[str], size: float) -> list[str]:
    """Return a command whose processes may each allocate at most size bytes."""
    _, hard = resource.getrlimit(resource.RLIMIT_DATA)
    cap = int(size) if hard == resource.RLIM_INFINITY else min(int(size), hard)
    return ["sh", "-c", f'ulimit -d {cap // 1024} && exec "$@"', "sh", *command]


def link_limits(mbit: float) -> list[str]:
    """Return the settings that limit an agent's link in each direction. There are none for 0."""
    return [f"network.{direction}_limit={mbit:g}Mbit" for direction in ("upload", "download") if mbit]


def json_lines(path: Path) -> list[Any]:
    """Return the complete lines of a file that may still be written."""
    return [json.loads(line) for line in path.read_text().split("\n")[:-1]] if path.exists() else []


def reserve_port() -> socket.socket:
    """Return a bound socket that does not listen. An agent can listen on its port, but Linux assigns it to no other."""
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind((LOOPBACK, 0))
    return holder


class Agent:
    """One peer in a directory of its own."""

    def __init__(self, folder: Path, options: argparse.Namespace) -> None:
        self.folder, self._options = folder, options
        self.socket = folder / "agent.sock"
        self.peak = 0  # RssAnon, which excludes the trainer's shared mapping
        folder.mkdir()
        init = [options.binary, "agent", "init", "benchmark", "--port", "0"]
        output = subprocess.check_output(init, cwd=folder, env=ENVIRONMENT, text=True, stderr=subprocess.STDOUT)
        self._port = reserve_port()
        self._port_number: int = self._port.getsockname()[1]
        self._id = re.findall(r"12D3\w+", output)[0]
        self._host = self._hub = LOOPBACK
        self._prefix: list[str] = []  # of its command
        self._announced = ""

    @property
    def _listen(self) -> str:
        return f"/ip4/{self._host}/tcp/{self._port_number}"

    @property
    def address(self) -> str:
        """Where the other peers reach it."""
        return f"{self._announced or self._listen}/p2p/{self._id}"

    def move(self, host: int, mbit: float) -> None:
        """Place it on a host of namespaces.enter, with a limited link."""
        self._host = namespaces.address(host)
        self._hub = namespaces.HUB
        self._prefix = namespaces.limited(host, mbit)

    @contextmanager
    def delayed(self, seconds: float) -> Iterator[None]:
        """Make the other peers reach this one with a delay in each direction."""
        with latency.proxy(self._hub, (self._host, self._port_number), seconds) as port:
            self._announced = f"/ip4/{self._hub}/tcp/{port}"
            yield

    def start(self, script: Sequence[str], others: Sequence[Agent]) -> None:
        """Start the agent, which starts the script. Without one, it waits for a script at its socket."""
        settings = ["network.discovery.mdns=false", "worker.restarts=0", "train.goal=better"]
        settings += [f"network.announce=[{self._announced}]"] if self._announced else []
        settings += ["observe.events.file=events", "observe.events.level=step", *self._options.set]
        settings += [] if script else ["worker.kind=attach"]
        command = [self._options.binary, "exec" if script else "up", "--listen", self._listen, "--http", ""]
        command += [f"--set={setting}" for setting in settings] + [f"--peer={other.address}" for other in others]
        command = [*self._prefix, *capped([*command, "--", *script], self._options.memory * 1e9 / (1 + len(others)))]
        self._deadline = time.monotonic() + self._options.timeout
        with (self.folder / "log").open("w") as log:
            self._process = subprocess.Popen(command, cwd=self.folder, env=ENVIRONMENT, stdout=log, stderr=log)

    def sample(self) -> bool:
        """Update peak, and report whether the agent is running."""
        code = self._process.poll()
        if code or time.monotonic() > self._deadline:
            why = f"exited with {code}" if code else "exceeded --timeout"
            detail = "out of memory" if "out of memory" in self.log() else self.log()[-2000:]
            raise Failed(f"agent {self.folder.name} {why} at a peak of {megabytes(self.peak)}: {detail}")
        if code is None:
            self.peak = max(self.peak, memory(f"{self._process.pid}/status", "RssAnon"))
        return code is None

    def close(self) -> None:
        """Kill the agent, which also ends its script, and keep its logs if that was requested."""
        self._process.kill()
        self._process.wait()
        self._port.close()
        if self._options.logs:
            target = self._options.logs / self.folder.parent.name / self.folder.name
            shutil.copytree(self.folder, target, ignore=shutil.ignore_patterns("agent.*"))

    def log(self) -> str:
        """Return the output of agent and script."""
        return (self.folder / "log").read_text()

    def events(self, *kinds: str) -> list[Any]:
        """Return the events of some kinds."""
        return [event for event in json_lines(self.folder / "events") if event["ev"] in kinds]

    def checkpoint_bytes(self) -> int:
        """Return the size of the largest checkpoint on disk."""
        folders = self.folder.glob("agent.checkpoints/ckpt-*")
        return max((sum(file.stat().st_size for file in folder.iterdir()) for folder in folders), default=0)


@contextmanager
def start(
    options: argparse.Namespace, scripts: Sequence[Sequence[str]], delay: float = 0, mbit: float = 0
) -> Iterator[list[Agent]]:
    """Start one peer for each script, all at once, in a temporary directory.

    delay is in seconds, each way. With mbit, each peer is on a host of namespaces.enter.
    """
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        agents = [Agent(Path(folder, str(i)), options) for i in range(len(scripts))]
        for host, agent in enumerate(agents if mbit else ()):
            agent.move(host, mbit)
        for agent in agents if delay else ():
            stack.enter_context(agent.delayed(delay))
        for agent, script in zip(agents, scripts):
            agent.start(script, [other for other in agents if other is not agent])
            stack.callback(agent.close)
        yield agents


def watch(agents: Sequence[Agent], until: Callable[[], bool] = lambda: False, interval: float = 0.02) -> None:
    """Sample memory every interval seconds until a condition holds or all agents have exited."""
    while sum(agent.sample() for agent in agents) and not until():
        if memory("meminfo", "MemAvailable") < RESERVE:
            raise Failed("the machine is out of memory: use fewer peers or parameters")
        time.sleep(interval)


def models_exchanged(peer: Agent, window: range) -> float:
    """Return the values that a peer has averaged with its neighbours in some steps, in models."""
    fragments = any(event["codec"] == "lattice4" for event in peer.events("publish"))
    step, models = 0, 0.0
    for event in peer.events("step", "mix"):
        if event["ev"] == "step":
            step = event["step"]
        elif step - 1 in window:
            # Between equally fast peers, the weights of all fragments add up to 1/2.
            models += sum(2 * used["w"] if fragments else used["fresh"] for used in event["used"])
    return models


def memory_target(parameters: int) -> float:
    """Return the bytes that an agent may use: half a float32 model and 100 MB."""
    return 2 * parameters + 100e6


def megabytes(size: float) -> str:
    """Format a number of bytes."""
    return f"{size / 1e6:,.0f} MB"


def print_table(columns: dict[str, dict[str, str]]) -> None:
    """Print a Markdown table of columns by heading, each with its cells by row name."""
    names = dict.fromkeys(name for column in columns.values() for name in column)
    rows = [["", *columns], *([name, *(column.get(name, "-") for column in columns.values())] for name in names)]
    widths = [max(map(len, cells)) for cells in zip(*rows)]
    rows.insert(1, ["-" * width for width in widths])
    for row in rows:
        print("|", " | ".join(cell.ljust(width) for cell, width in zip(row, widths)), "|", flush=True)
