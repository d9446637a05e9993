"""Measure how much sooner several peers finish a script that is tuned for one machine.

make build && python3 -m benchmarks.speedup [--plots docs/plots]

Starling runs in real time with real agents and paced steps, so leave the machine idle. Several runs share it. A run's
time is from its first step to the last peer's final model. A late step is one that took longer than its pace: the
machine is overloaded.

The baselines train unpaced in one process. One machine's time is its steps times the pace. DDP's is the number of steps
with which it reaches the lone loss, interpolated between schedules of different lengths, times the pace. This favours
DDP: it communicates for free, and the length and the best of its rates (the script's, and 1, 2 and 4 times the tuned
one) are chosen for each seed on the held-out data.

Needs Linux, Go, PyTorch and two cores. The task cnn needs Fashion-MNIST. lora and full need transformers and peft, and
full needs 2.5 GB of memory per peer.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator
from fractions import Fraction
from pathlib import Path

from benchmarks import ROOT
from benchmarks.common import agents, plot
from benchmarks.speedup.compare import Comparison, compare, curves, mesh_trial, table
from benchmarks.speedup.plan import ARMS, TASKS, Trial
from benchmarks.speedup.runs import Runs


def positive(text: str) -> Fraction:
    """Parse a number such as 2, 0.5 or 1/3."""
    try:
        if Fraction(text) > 0:
            return Fraction(text)
    except (ValueError, ZeroDivisionError):
        pass
    raise argparse.ArgumentTypeError(f"{text} is not a positive number such as 2, 0.5 or 1/3")


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.speedup", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--tasks", nargs="+", choices=TASKS, default=list(TASKS))
    add("--arms", nargs="+", choices=ARMS, default=list(ARMS), metavar="ARM", help=", ".join(ARMS))
    add("--rates", nargs="+", type=positive, default=[1, Fraction(1, 3)], help="times the tuned rate; default: 1 1/3")
    add("--seeds", nargs="+", type=int, default=[1, 2, 3], help="default: 1 2 3")
    add("--steps", type=int, help="of the script, in place of each task's own")
    add("--pace", type=positive, default=1, help="factor on each task's step time")
    add("--at-once", type=int, help="peers of all runs that train at the same time, in place of each task's own")
    add("--results", type=Path, default=ROOT / "runs/speedup.json", help="finished runs, which are not repeated")
    add("--again", action="store_true", help="repeat the runs of Starling, as after a change to it")
    add("--plots", type=Path, default=ROOT / "runs", help="a directory for the plots; default: runs")
    add("--images", type=Path, default=Path("/usr/share/datasets/fashion-mnist"), help="folder of the four .gz files")
    agents.add_options(parser)
    options = parser.parse_args()
    if options.steps is not None and options.steps < 1:
        parser.error("--steps must be at least 1")
    if "cnn" in options.tasks and not options.images.is_dir():
        parser.error(f"{options.images} is missing: install Debian's dataset-fashion-mnist, or name it with --images")
    return options


def lone_trials(task: str, rate: Fraction, options: argparse.Namespace) -> list[Trial]:
    """Return one machine's run for each seed."""
    recipe = TASKS[task]
    return [Trial(task, options.steps or recipe.steps, float(rate) * recipe.lr, seed) for seed in options.seeds]


def measure(runs: Runs, task: str, options: argparse.Namespace) -> Iterator[dict[str, list[Comparison]]]:
    """Yield the results of the arms for all seeds, for each rate. An arm with a failed run is reported and left out."""
    pace, settings = TASKS[task].pace * float(options.pace), " ".join(options.set)
    lone = [lone_trials(task, rate, options) for rate in options.rates]
    real = [arm for arm in options.arms if ARMS[arm].system == "starling"]
    meshes = [mesh_trial(trial, arm, pace, settings) for trials in lone for trial in trials for arm in real]
    runs.run_together(meshes, options.at_once or TASKS[task].at_once)
    for trials in lone:
        arms = {}
        for arm in options.arms:
            try:
                arms[arm] = [compare(runs.result, trial, arm, pace, settings) for trial in trials]
            except agents.Failed as error:
                print(f"{task}, {arm}: {error}", file=sys.stderr)
        yield arms


def main() -> None:
    options = parse()
    runs, failed = Runs(options), 0
    for task in options.tasks:
        for rate, arms in zip(options.rates, measure(runs, task, options)):
            failed += len(set(options.arms) - set(arms))
            title = f"{TASKS[task].title}, at " + ("the tuned rate" if rate == 1 else f"{rate} times the tuned rate")
            print(f"\n{title}; {options.steps or TASKS[task].steps} steps\n", *table(task, arms), sep="\n", flush=True)
            if lines := curves(arms):
                options.plots.mkdir(parents=True, exist_ok=True)
                name = f"speedup-{task}-{float(rate):.2g}.svg"
                (options.plots / name).write_text(plot.svg(f"Speed-up: {title}", "peers", lines))
    if failed:
        sys.exit(f"{failed} arms failed: repeat the command to try them again")


if __name__ == "__main__":
    main()
