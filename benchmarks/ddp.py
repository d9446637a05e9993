"""Starling beside DistributedDataParallel over gloo: one model, the same data and step times, one slow process.

python3 benchmarks/ddp.py MNIST_FOLDER

Both train alone in a network of their own, whose bytes are counted (Linux). Needs the program starling on the PATH.
"""

from __future__ import annotations

import argparse
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
from typing import Any

LANES: dict[str, list[str]] = {
    "ddp": [],
    "starling": [],
    "starling, mixing every 8 steps": ["--set", "train.local_steps=8"],
}
HERE = pathlib.Path(__file__).resolve()
sys.path[:0] = [str(HERE.parents[1] / "python"), str(HERE.parents[1] / "python" / "examples")]

import starling
import torch
from mnist import accuracy, network, read
from torch import distributed
from torch.nn.functional import cross_entropy
from torch.utils.data import TensorDataset


def worker(options: Any) -> None:
    """Train for some time, and save what the model was twice a second."""
    torch.set_num_threads(1)
    torch.manual_seed(1)
    data, model = read(options.data, "train"), network()
    trained: Any = model
    if options.lane == "ddp":
        meet = f"file://{options.folder}/meet"
        distributed.init_process_group("gloo", init_method=meet, rank=options.rank, world_size=options.peers)
        trained = torch.nn.parallel.DistributedDataParallel(model)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.02, momentum=0.9)
    draw = torch.Generator().manual_seed(options.rank)
    own = torch.arange(options.rank, len(data), options.peers)
    pause = (options.slow if options.rank == options.peers - 1 else options.pause) / 1000
    if options.lane != "ddp":
        optimizer = starling.wrap(optimizer, model)
        while not (options.folder / "go").exists():  # until all are there, steps that change nothing
            time.sleep(pause)
            optimizer.mesh.step()
    else:
        distributed.barrier()
    began, steps, saved = time.monotonic(), 0, []
    while time.monotonic() < began + options.seconds:
        images, labels = data[own[torch.randint(len(own), (64,), generator=draw)]]
        optimizer.zero_grad()
        try:
            cross_entropy(trained(images), labels).backward()
        except RuntimeError:  # another process of DistributedDataParallel has ended
            break
        time.sleep(pause)
        optimizer.step()
        steps += 1
        now = time.monotonic() - began
        if now > (len(saved) + 1) / 2:
            saved.append((now, {name: t.clone() for name, t in model.state_dict().items()}))
    torch.save((steps, saved), options.folder / f"{options.rank}.pt")
    os._exit(0)  # without waiting for the others


def run(options: Any, lane: str, folder: pathlib.Path) -> int:
    """Start the workers of a lane and wait for them. Return the bytes that were carried meanwhile."""
    before = sent()
    script = [sys.executable, str(HERE), *sys.argv[1:], "--lane", lane, "--folder", str(folder)]
    environment = {**os.environ, "OMP_NUM_THREADS": "1", "GLOO_SOCKET_IFNAME": "lo"}
    started: list[Any] = []
    address: list[str] = []
    for rank in range(options.peers):
        home = folder / str(rank)
        home.mkdir()
        command = [*script, "--rank", str(rank)]
        if lane != "ddp":
            subprocess.run(["starling", "agent", "init", "benchmark", "--port", "0"], cwd=home, check=True, stdout=-3)
            local = [
                "--listen",
                "/ip4/127.0.0.1/tcp/0",
                "--http",
                "127.0.0.1:0",
                "--set",
                "network.discovery.mdns=false",
                "--set",
                "train.goal=better",
            ]
            command = ["starling", "exec", *local, *LANES[lane], *address, "--", *command]
        with (home / "log").open("w") as log:
            started.append(subprocess.Popen(command, cwd=home, env=environment, stdout=log, stderr=log))
        if lane != "ddp" and rank == 0:
            address = ["--peer", said(home, r"(?m)^listening +(\S+)")]
    if lane != "ddp":
        for rank in range(options.peers):
            said(folder / str(rank), f"members +{options.peers},")
        before = sent()  # what peers say while they wait for others does not count
        (folder / "go").touch()
    for process in started:
        process.wait()
    return sent() - before


def said(home: pathlib.Path, pattern: str) -> str:
    """Wait until a worker has said something."""
    while not (found := re.findall(pattern, (home / "log").read_text())):
        time.sleep(0.05)
    return str(found[-1])


def sent() -> int:
    """Return the bytes that this network has carried."""
    return int(re.findall(r"lo:\s*(\d+)", pathlib.Path("/proc/net/dev").read_text())[0])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("data", type=pathlib.Path, help="folder of the four .gz files")
    parser.add_argument("--peers", type=int, default=4)
    parser.add_argument("--seconds", type=float, default=30, help="of each lane")
    parser.add_argument("--pause", type=float, default=20, help="milliseconds that a step takes longer")
    parser.add_argument("--slow", type=float, default=200, help="the same for the last process")
    parser.add_argument("--target", type=float, default=0.95, help="accuracy that every process must have")
    for hidden in ("--lane", "--folder", "--rank"):
        parser.add_argument(hidden, type=int if hidden == "--rank" else str, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if not shutil.which("starling"):
        parser.error('the program starling is not on the PATH: make build, and PATH="$PWD/bin:$PATH"')
    if options.lane:
        options.folder = pathlib.Path(options.folder)
        return worker(options)
    if "APART" not in os.environ:
        os.environ["APART"] = "yes"
        inside = 'ip link set lo up && exec "$@"'
        os.execvp("unshare", ["unshare", "-rn", "sh", "-c", inside, "sh", sys.executable, *sys.argv])

    test = TensorDataset(*read(options.data, "t10k")[:2000])
    print(f"{'':32}{'to ' + format(options.target, '.0%'):>12}{'accuracy':>10}{'steps/s':>9}{'MB/s':>6}{'MB':>6}")
    for lane in LANES:
        with tempfile.TemporaryDirectory() as name:
            folder, model = pathlib.Path(name), network()
            carried = run(options, lane, folder) / 1e6
            times, last, total = [], [], 0.0
            for file in sorted(folder.glob("*.pt")):
                steps, saved = torch.load(file)
                total += steps
                scores = []
                for _, state in saved:
                    model.load_state_dict(state)
                    scores.append(accuracy(model, test))
                last.append(scores[-1])
                times.append(next((at for (at, _), s in zip(saved, scores) if s >= options.target), float("inf")))
        speed, rate = total / options.seconds, carried / options.seconds
        reached, until = f"{max(times):.1f} s", f"{rate * max(times):.0f}"
        if max(times) == float("inf"):
            reached, until = f"not in {options.seconds:g} s", "-"
        print(f"{lane:32}{reached:>12}{min(last):10.3f}{speed:9.0f}{rate:6.1f}{until:>6}", flush=True)


if __name__ == "__main__":
    main()
