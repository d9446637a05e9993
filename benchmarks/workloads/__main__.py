"""Check that peers end with a model as good as one machine's, on 18 kinds of training jobs.

make build && PYTHONPATH=python python3 -m benchmarks.workloads

Each workload trains with three seeds alone, and then with real agents in each arm. A cell of the table has the mean
score of the peers relative to the mean lone score, and how many times fewer samples a peer has trained. Lower scores
are better. The command fails if a cell is worse by more than 3 %. Runs that have a file in --results are not repeated;
use a new folder for a new build.

Needs Linux, Go, Debian's dataset-fashion-mnist, and the Python packages schedulefree, prodigyopt and lion-pytorch.
"""

from __future__ import annotations

import argparse
import json
import math
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import fmean, harmonic_mean, median

from benchmarks import ROOT
from benchmarks.common import agents, files
from benchmarks.workloads import runs
from benchmarks.workloads.script import DEVELOPMENT, VALIDATION, WORKLOADS, Result

TOLERANCE = 0.03
LONE_SEEDS = 1, 2, 3
HALVES = {"development": DEVELOPMENT, "validation": VALIDATION}


def measure(workload: str, arm: str, seed: int, options: argparse.Namespace) -> Result:
    """Return the worst score among the peers of one run, and their saving."""
    path = files.named(options.results, workload, arm, *options.set, seed)
    if not path.exists():
        is_alone = arm == "alone"
        results = runs.alone(workload, seed) if is_alone else runs.together(workload, seed, runs.ARMS[arm], options)
        files.save(path, results)
    scores, savings = zip(*json.loads(path.read_text()))
    return Result(math.inf if any(map(math.isnan, scores)) else max(scores), harmonic_mean(savings))


def compare(workload: str, options: argparse.Namespace) -> dict[str, list[Result]]:
    """Return the runs of each arm, with scores relative to the mean lone one, and print the workload's row."""
    with ThreadPoolExecutor(options.at_once) as pool:
        lone = [run.score for run in pool.map(lambda seed: measure(workload, "alone", seed, options), LONE_SEEDS)]
        pending = {
            arm: [pool.submit(measure, workload, arm, seed, options) for seed in options.seeds] for arm in options.arms
        }
    arms = {
        arm: [Result(run.result().score / fmean(lone) - 1, run.result().saving) for run in each]
        for arm, each in pending.items()
    }
    cells = [f"{100 * mean.score:+.0f} %, {mean.saving:.1f}x" for mean in map(mean_of, arms.values())]
    print_row(f"`{workload}`: {WORKLOADS[workload].__doc__}", f"{min(lone):#.3g} to {max(lone):#.3g}", *cells)
    return arms


def mean_of(results: list[Result]) -> Result:
    return Result(*map(fmean, zip(*results)))


def print_row(*cells: str) -> None:
    print("|", " | ".join(cells), "|", flush=True)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.workloads", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--workloads", nargs="+", choices=[*HALVES, *WORKLOADS], default=list(HALVES))
    parser.add_argument("--arms", nargs="+", choices=runs.ARMS, default=list(runs.ARMS))
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3], help="of the peers; default: 1 2 3")
    parser.add_argument("--pace", type=float, default=0.005, help="seconds of a step, for each peer; default: 0.005")
    parser.add_argument("--at-once", type=int, default=3, help="runs; default: 3")
    parser.add_argument("--results", type=Path, default=ROOT / "bin/workloads", help="default: bin/workloads")
    agents.add_options(parser)
    return parser.parse_args()


def main() -> None:
    options = parse()
    agents.ENVIRONMENT["GOMAXPROCS"] = "1"  # the idle threads of so many agents would occupy the cores
    options.results.mkdir(parents=True, exist_ok=True)
    names = [make.__name__ for name in options.workloads for make in HALVES.get(name) or [WORKLOADS[name]]]
    print_row("workload", "alone", *options.arms)
    print("|---" * (2 + len(options.arms)) + "|")
    table = {name: compare(name, options) for name in names}
    savings = (median(mean_of(row[arm]).saving for row in table.values()) for arm in options.arms)
    print_row("median", "", *(f"{saving:.1f}x" for saving in savings))
    cells = {f"{name}, arm {arm}": results for name, row in table.items() for arm, results in row.items()}
    for cell, results in cells.items():
        if any(run.score > TOLERANCE for run in results):
            print(f"single runs of {cell}:", ", ".join(f"{100 * run.score:+.1f} %" for run in results))
    if worse := [cell for cell, results in cells.items() if mean_of(results).score > TOLERANCE]:
        raise agents.Failed("worse than one machine: " + "; ".join(worse))


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
