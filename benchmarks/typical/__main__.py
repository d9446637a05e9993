"""Measure how much sooner peers finish a fine-tune of typical shape, with Starling and with DDP.

make build && python3 -m benchmarks.typical

The job trains 38 million adapter weights on four micro-batches of two rows of unequal length. Sleeps stretch each call
of the model in proportion to its padded tokens, so that a step takes 7.6 s on one machine. That machine's time is the
sum of those paces alone. The peers' time is from their first call to their final model, and includes the pause for
Starling's last checkpoint. Runs that have a file in --results are not repeated; use a new folder for a new build.

A system whose name ends in -padded computes the micro-batches of one machine, with their padding. Otherwise Starling
drops padding where it divides rows, and DDP has micro-batches of one row, which need none. DDP sends float16.

Limited links are token buckets of the kernel, in both directions. Only Starling's have the delay, which a proxy adds.
Needs Linux, Go, iproute2, transformers and peft. Leave the machine idle.
"""

from __future__ import annotations

import argparse
import itertools
import json
import sys
from functools import partial
from pathlib import Path
from statistics import fmean

from benchmarks import ROOT
from benchmarks.common import agents, files, namespaces, scripts
from benchmarks.typical.plan import ARMS, MICRO_BATCHES, STARLING, SYSTEMS, Arm, Job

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


def together(job: Job, arm: Arm, options: argparse.Namespace) -> scripts.Results:
    commands = [script(job._replace(speed=speed)) for speed in arm.speeds]
    if job.system in STARLING:
        return scripts.under_agents(commands, arm.mbit, options, arm.delay)
    return scripts.in_group(commands, arm.mbit, options.timeout)


def measure(name: str, system: str, seed: int, options: argparse.Namespace) -> list[float]:
    """Return the values of COLUMNS for one seed."""
    job = Job(seed, options.steps, options.rank)
    [alone] = files.stored(files.named(options.results, *job), partial(scripts.plain, [script(job)], options.timeout))
    job = job._replace(system=system)
    path = files.named(options.results, *job, name, *options.set)
    peers = files.stored(path, partial(together, job, ARMS[name], options))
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


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.typical", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--arms", nargs="+", choices=ARMS, default=list(ARMS))
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=list(SYSTEMS))
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3], help="default: 1 2 3")
    parser.add_argument("--steps", type=int, default=40, help="default: 40")
    parser.add_argument("--rank", type=int, default=512, help="of the adapters; default: 512")
    parser.add_argument("--results", type=Path, default=ROOT / "bin/typical", help="default: bin/typical")
    agents.add_options(parser)
    options = parser.parse_args()
    namespaces.enter("benchmarks.typical", MICRO_BATCHES, before=scripts.download_model)
    agents.ENVIRONMENT.update(agents.KEEP_HEAP, HF_HUB_OFFLINE="1")
    options.results.mkdir(parents=True, exist_ok=True)
    print("| peers | system |", " | ".join(COLUMNS), "|\n" + "|---" * (2 + len(COLUMNS)) + "|")
    for name, system in itertools.product(options.arms, options.systems):
        means = map(fmean, zip(*(measure(name, system, seed, options) for seed in options.seeds)))
        print(f"| {name} | {system} |", " | ".join(COLUMNS.values()).format(*means), "|", flush=True)


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
