"""Measure how much sooner peers finish a fine-tune of typical shape, with Starling and with DDP.

make build && python3 -m benchmarks.typical

The job trains 38 million adapter weights on four micro-batches of two rows of unequal length. Sleeps stretch each call
of the model in proportion to its padded tokens, so that a step takes 7.6 s on one machine. That machine's time is the
sum of those paces alone. The peers' time is from their first call to their final model, and includes the pause for
Starling's last checkpoint. Runs that have a file in --results are not repeated; use a new folder for a new build.

Limited links are token buckets of the kernel, in both directions. Only Starling's have the delay, which a proxy adds.
Needs Linux, Go, iproute2, transformers and peft. Leave the machine idle.
"""

from __future__ import annotations

import argparse
import itertools
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from statistics import fmean
from typing import Any
from urllib.parse import quote

from benchmarks import ROOT
from benchmarks.common import agents, files, namespaces
from benchmarks.typical.plan import ARMS, MICRO_BATCHES, STARLING, SYSTEMS, Arm, Job

Run = list[dict[str, Any]]  # the results of its scripts
COLUMNS = {
    "sooner": "{:.2f}x",
    "until the last step": "{:.2f}x",
    "loss minus one machine's": "{:+.4f}",
    "tokens, of one machine's": "{:.0%}",
    "processor of all scripts in a step": "{:.2f} s",
    "of all agents": "{:.2f} s",
    "a script's extra memory": "{:.0f} MB",
    "an agent's memory": "{:.0f} MB",
}


def script(job: Job) -> list[str]:
    return [sys.executable, "-m", "benchmarks.typical.job", json.dumps(job)]


def run_scripts(commands: list[list[str]], timeout: float) -> Run:
    with ExitStack() as stack:
        folders = [Path(stack.enter_context(tempfile.TemporaryDirectory())) for _ in commands]
        processes = []
        for command, folder in zip(commands, folders):
            log = stack.enter_context((folder / "log").open("w"))
            processes.append(subprocess.Popen(command, cwd=folder, env=agents.ENVIRONMENT, stdout=log, stderr=log))
            stack.callback(processes[-1].kill)
        for process, folder in zip(processes, folders):
            if process.wait(timeout):
                raise agents.Failed(f"a script has failed: {(folder / 'log').read_text()[-2000:]}")
        results = [json.loads((folder / "result.json").read_text()) for folder in folders]
    return results


def run_ddp(job: Job, arm: Arm, options: argparse.Namespace) -> Run:
    address, device = (namespaces.address(0), namespaces.DEVICE) if arm.mbit else ("127.0.0.1", "lo")
    group = [f"MASTER_ADDR={address}", "MASTER_PORT=29500", f"WORLD_SIZE={len(arm.speeds)}", "LOCAL_RANK=0"]
    commands = []
    for rank, speed in enumerate(arm.speeds):
        host = namespaces.limited(rank, arm.mbit) if arm.mbit else []
        variables = [*group, f"RANK={rank}", f"GLOO_SOCKET_IFNAME={device}"]
        commands.append([*host, "env", *variables, *script(job._replace(speed=speed))])
    return run_scripts(commands, options.timeout)


def run_starling(job: Job, arm: Arm, options: argparse.Namespace) -> Run:
    scripts = [script(job._replace(speed=speed)) for speed in arm.speeds]
    settings = ["train.goal=sooner", f"train.min_peers={len(scripts)}", *options.set]
    options = argparse.Namespace(**{**vars(options), "set": settings})
    with agents.start(options, scripts, arm.delay, arm.mbit) as peers:
        agents.watch(peers, interval=0.2)
        return [{**json.loads((peer.folder / "result.json").read_text()), "agent": peer.peak} for peer in peers]


def stored(folder: Path, key: list[Any], run: Callable[[], Run]) -> Run:
    path = folder / (quote("-".join(map(str, key)), safe="=") + ".json")
    return list(files.stored(path, run))


def measure(name: str, system: str, seed: int, options: argparse.Namespace) -> list[float]:
    """Return the values of COLUMNS for one seed."""
    job = Job(seed, options.steps, options.rank)
    [alone] = stored(options.results, [*job], partial(run_scripts, [script(job)], options.timeout))
    job = job._replace(fixed=ARMS[name].fixed, system=system)
    run = partial(run_starling if system in STARLING else run_ddp, job, ARMS[name], options)
    peers = stored(options.results, [*job, name, *options.set], run)
    whole, began = sum(map(job.seconds, alone["sizes"])), min(peer["began"] for peer in peers)
    return [
        whole / (max(peer["ended"] for peer in peers) - began),
        whole / (max(peer["steps"][-1] for peer in peers) - began),
        peers[0]["loss"] - alone["loss"],
        sum(sum(peer["sizes"]) for peer in peers) / sum(alone["sizes"]),
        *map(sum, zip(*(peer["processor"] for peer in peers))),
        (max(peer["memory"] for peer in peers) - alone["memory"]) / 1e6,
        max(peer.get("agent", 0) for peer in peers) / 1e6,
    ]


def download_model() -> None:
    """Fill the cache, because the namespaces reach no other network."""
    if not os.environ.get("HF_HUB_OFFLINE"):
        fetch = "from benchmarks.typical.job import load; load(0, 1)"
        subprocess.run([sys.executable, "-c", fetch], env=agents.ENVIRONMENT, check=True)


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.typical", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--arms", nargs="+", choices=ARMS, default=list(ARMS))
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=["starling"], help="default: starling")
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3], help="default: 1 2 3")
    parser.add_argument("--steps", type=int, default=40, help="default: 40")
    parser.add_argument("--rank", type=int, default=512, help="of the adapters; default: 512")
    parser.add_argument("--results", type=Path, default=ROOT / "bin/typical", help="default: bin/typical")
    agents.add_options(parser)
    options = parser.parse_args()
    namespaces.enter("benchmarks.typical", MICRO_BATCHES, before=download_model)
    agents.ENVIRONMENT.update(agents.KEEP_HEAP, HF_HUB_OFFLINE="1")
    options.results.mkdir(parents=True, exist_ok=True)
    print("| peers | system |", " | ".join(COLUMNS), "|\n" + "|---" * (2 + len(COLUMNS)) + "|")
    for name, system in itertools.product(options.arms, options.systems):
        if system in STARLING or MICRO_BATCHES % len(ARMS[name].speeds) == 0:
            means = map(fmean, zip(*(measure(name, system, seed, options) for seed in options.seeds)))
            print(f"| {name} | {system} |", " | ".join(COLUMNS.values()).format(*means), "|", flush=True)


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
