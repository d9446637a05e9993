"""Measure the time to one machine's loss on slow links with a straggler, under Starling, hivemind and DDP.

make build && python3 -m benchmarks.averaging

Four machines fine-tune the upper half of distilgpt2. Sleeps stretch a step to 1 s, and to 4 s at the straggler. Links
are token buckets of the kernel, in both directions. A time runs from the first step until every machine has the final
model. Each system has the schedule with which it about reaches the held-out loss of one machine.

To tune a system, try other fields of plan.Settings with seed 0:

  python3 -m benchmarks.averaging --seeds 0 --links 20 --rows hivemind --change rate=8e-4 --change rounds=4,steps=310

Runs that have a file in --results are not repeated; use a new folder for a new build. Needs Linux, Go, iproute2,
transformers and hivemind 1.1. Leave the machine idle.
"""

from __future__ import annotations

import argparse
import itertools
import json
import sys
import tempfile
from functools import partial
from pathlib import Path
from statistics import fmean
from typing import Any, NamedTuple

from benchmarks import ROOT
from benchmarks.averaging.plan import ALONE, LINKS, ROWS, SPEEDS, Job, Settings
from benchmarks.common import agents, files, namespaces, scripts

MAX_SPREAD = 0.002  # of the machines' held-out losses, if they have one model


class Result(NamedTuple):
    """The result of one run."""

    seconds: float
    loss: float
    steps: int  # of the fastest machine


def run(settings: Settings, seed: int, mbit: float, options: argparse.Namespace) -> scripts.Results:
    with tempfile.TemporaryDirectory() as meeting:
        jobs = [Job(settings, seed, options.pace, machine, meeting) for machine in range(settings.machines)]
        commands = [[sys.executable, "-m", "benchmarks.averaging.job", json.dumps(job)] for job in jobs]
        if settings.system == "starling":
            return scripts.under_agents(commands, mbit, options)
        return scripts.in_group(commands, mbit, options.timeout)


def measure(settings: Settings, seed: int, mbit: float, options: argparse.Namespace) -> Result:
    if settings.machines == 1:  # it uses no link, so its runs serve all rows
        mbit = 0
    path = files.named(options.results, *settings, seed, mbit, options.pace, *options.set)
    machines = files.stored(path, partial(run, settings, seed, mbit, options))
    losses = [machine["loss"] for machine in machines]
    if not max(losses) - min(losses) <= MAX_SPREAD:
        raise agents.Failed(f"the machines have ended with different models: see {path}")
    seconds = max(machine["ended"] for machine in machines) - min(machine["began"] for machine in machines)
    return Result(seconds, max(losses), max(machine["steps"] for machine in machines))


def print_row(name: str, settings: Settings, mbit: float, options: argparse.Namespace) -> None:
    lone = [measure(ALONE, seed, mbit, options) for seed in options.seeds]
    runs = [measure(settings, seed, mbit, options) for seed in options.seeds]
    times = [each.seconds for each in runs]
    cells = [
        f"{mbit:g} Mbit/s",
        name,
        f"{fmean(times):.0f} s ({min(times):.0f} to {max(times):.0f})",
        f"{fmean(each.seconds for each in lone) / fmean(times):.2f}x",
        f"{fmean(each.loss for each in runs) - fmean(each.loss for each in lone):+.3f}",
        f"{fmean(each.steps for each in runs):.0f}",
        ", ".join(f"{key} {value}" for key, value in settings._asdict().items() if value and key != "system"),
    ]
    print("|", " | ".join(cells), "|", flush=True)


def change(text: str) -> dict[str, Any]:
    """Parse a list such as rate=4e-4,rounds=4."""
    fields = {key: json.loads(value) for key, _, value in (pair.partition("=") for pair in text.split(","))}
    ALONE._replace(**fields)  # refuses an unknown field
    return fields


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.averaging", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--links", nargs="+", type=int, choices=LINKS, default=LINKS, help="Mbit/s")
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3], help="default: 1 2 3")
    parser.add_argument("--change", action="append", type=change, metavar="FIELD=VALUE,...", help="settings to try")
    parser.add_argument("--pace", type=float, default=1, help="seconds of a step; default: 1")
    parser.add_argument("--results", type=Path, default=ROOT / "bin/averaging", help="default: bin/averaging")
    agents.add_options(parser)
    options = parser.parse_args()
    namespaces.enter("benchmarks.averaging", len(SPEEDS), before=scripts.download_model)
    agents.ENVIRONMENT.update(agents.KEEP_HEAP, HF_HUB_OFFLINE="1")
    options.results.mkdir(parents=True, exist_ok=True)
    print("| links | system | time (range) | speed-up | loss minus one machine's | steps | settings |")
    print("|---" * 7 + "|")
    for mbit, name, fields in itertools.product(options.links, options.rows, options.change or [{}]):
        print_row(name, ROWS[name][mbit]._replace(**fields), mbit, options)


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
