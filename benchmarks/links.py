"""Measure how much sooner four peers fine-tune all of distilgpt2 on ordinary links, beside other systems.

make build && python3 -m benchmarks.links [--before OLDER_STARLING]

Starling runs in real time with real agents and paced steps, from the first step to the last peer's final model. The
baselines train unpaced in one process, and stop exactly at one machine's loss. Their time is computed from the pace and
an ideal ring all-reduce of 16-bit values, which DDP overlaps completely with its steps. DDP takes its best learning
rate. DiLoCo's learning rate and outer optimizer are tuned on the first seed, and its rounds for each link.
PowerSGD has twice the script's rate. benchmarks.collectives measures the time of their steps on real links.

Needs Linux, Go, PyTorch, transformers, peft, two cores and 12 GB of memory. It takes about four hours, and resumes
where it stopped.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

from benchmarks import ROOT
from benchmarks.common import agents
from benchmarks.speedup.compare import DDP_RATES, Run, ddp, reach, reach_again
from benchmarks.speedup.plan import TASKS, UNCOMPRESSED_STEPS, Trial
from benchmarks.speedup.runs import Runs

PEERS, PARAMETERS = 4, 81_912_576
SYSTEMS = {
    "starling": "Starling",
    "before": "Starling, before",
    "ddp": "DDP",
    "powersgd": "PowerSGD",
    "diloco": "DiLoCo",
}
POWER_RANK = 4
POWER_VALUES = 126_545 * POWER_RANK + 61_440  # the rows and columns of all matrices, and the vectors
ROUNDS = (1, 2, 4, 16)  # of DiLoCo
OUTER = ((1, 0), (1, 0.5), (0.7, 0.9))  # its outer learning rate and Nesterov momentum


class Row(NamedTuple):
    """A system's result for one link and one seed."""

    seconds: float
    steps: float
    excess: float  # loss above one machine's
    sent: float
    note: str


def all_reduce(mbit: float) -> tuple[float, float]:
    """Return the bytes that a peer sends in an all-reduce, and the seconds for them."""
    size = 2 * (PEERS - 1) / PEERS * 2 * PARAMETERS
    return size, 8 * size / (mbit * 1e6)


def starling(run: Run, lone: Trial, mbit: float, options: argparse.Namespace, before: bool) -> Row:
    mesh = lone._replace(peers=PEERS, arm=f"equal-{PEERS}", pace=options.pace, settings=" ".join(options.set))
    result = run(mesh._replace(mbit=mbit, before=before))
    if not result.identical:
        raise agents.Failed(f"the peers of seed {lone.seed} at {mbit:g} Mbit/s ended with different models")
    note = f"ending {result.ending:.0f} s with {result.saving:.0f} s of saving, {result.late:.0%} late"
    return Row(result.seconds, fmean(result.steps), result.loss - run(lone).loss, result.sent, note)


def data_parallel(run: Run, lone: Trial, mbit: float, pace: float) -> Row:
    result, (size, seconds) = ddp(run, lone, PEERS, [factor * lone.lr for factor in DDP_RATES]), all_reduce(mbit)
    steps = result.steps[0]
    return Row(steps * max(pace, seconds), steps, result.loss - run(lone).loss, steps * size, "")


def power_sgd(run: Run, lone: Trial, mbit: float, pace: float) -> Row:
    """Its first steps are those of DDP. Later ones send their factors in float32, and compress in no time."""
    first = lone._replace(steps=lone.steps // PEERS, peers=PEERS, lr=2 * lone.lr, rank=POWER_RANK)
    result, (size, seconds) = reach(run, run(lone).loss, first, lone.steps), all_reduce(mbit)
    compressed, ratio = result.steps[0] - UNCOMPRESSED_STEPS, 2 * POWER_VALUES / PARAMETERS
    total = UNCOMPRESSED_STEPS * max(pace, seconds) + compressed * max(pace, ratio * seconds)
    sent = (UNCOMPRESSED_STEPS + compressed * ratio) * size
    return Row(total, result.steps[0], result.loss - run(lone).loss, sent, f"rank {POWER_RANK}")


def diloco(run: Run, lone: Trial, tuned: Trial, mbit: float, pace: float) -> Row:
    result, (size, seconds) = reach_again(run, lone, tuned), all_reduce(mbit)
    note = f"rounds {tuned.rounds}, rate {tuned.lr:g}, outer {tuned.outer_lr:g} with momentum {tuned.momentum:g}"
    steps = result.steps[0]
    return Row(steps * pace + tuned.rounds * seconds, steps, result.loss - run(lone).loss, tuned.rounds * size, note)


def tune_diloco(run: Run, lone: Trial, mbit: float, pace: float) -> Trial:
    """Return the settings that reach the lone loss soonest. The optimizers are chosen on the shortest schedule."""

    def lowest(trials: Sequence[Trial]) -> Trial:
        return min(trials, key=lambda trial: run(trial).loss)

    def cost(trial: Trial) -> tuple[bool, float]:
        row = diloco(run, lone, trial, mbit, pace)
        return row.excess > 0, row.seconds

    first = lone._replace(steps=lone.steps // PEERS, peers=PEERS, rounds=4)
    first = lowest([first._replace(lr=factor * lone.lr) for factor in DDP_RATES])
    options = [[first._replace(rounds=n, outer_lr=lr, momentum=m) for lr, m in OUTER] for n in ROUNDS]
    return min(map(lowest, options), key=cost)


def measure(run: Run, system: str, lones: Sequence[Trial], mbit: float, options: argparse.Namespace) -> list[Row]:
    if system == "ddp":
        return [data_parallel(run, lone, mbit, options.pace) for lone in lones]
    if system == "powersgd":
        return [power_sgd(run, lone, mbit, options.pace) for lone in lones]
    if system == "diloco":
        tuned = tune_diloco(run, lones[0], mbit, options.pace)
        return [diloco(run, lone, tuned, mbit, options.pace) for lone in lones]
    return [starling(run, lone, mbit, options, system == "before") for lone in lones]


def cells(rows: Sequence[Row], alone: float) -> list[str]:
    speedups = [alone / row.seconds for row in rows]
    return [
        f"{fmean(speedups):.2f}x ({min(speedups):.2f} to {max(speedups):.2f})",
        f"{fmean(row.excess for row in rows):+.3f}",
        f"{fmean(row.steps for row in rows):.0f}",
        agents.megabytes(fmean(row.sent for row in rows)),
        "; ".join(dict.fromkeys(row.note for row in rows)),
    ]


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.links", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--systems", nargs="+", choices=SYSTEMS, default=["starling", "ddp", "powersgd", "diloco"])
    add("--before", type=agents.program, help="another build of starling, to compare with")
    add("--mbit", nargs="+", type=float, default=[20, 100, 1000], help="each peer's rate in each direction")
    add("--seeds", nargs="+", type=int, default=[1, 2, 3], help="default: 1 2 3")
    add("--steps", type=int, default=256, help="of the script")
    add("--pace", type=float, default=2.5, help="seconds for a step; four peers must fit the cores")
    add("--results", type=Path, default=ROOT / "runs/links.json", help="finished runs, which are not repeated")
    add("--again", action="store_true", help="repeat the runs of Starling, as after a change to it")
    agents.add_options(parser)
    options = parser.parse_args(namespace=argparse.Namespace(images=Path()))
    if min(options.pace, *options.mbit) <= 0 or options.steps < PEERS * max(ROUNDS):
        parser.error(f"--pace and --mbit must be positive, and --steps at least {PEERS * max(ROUNDS)}")
    options.set.insert(0, "checkpoint.every=24h")  # the baselines save none either
    if options.before:
        options.systems = list(dict.fromkeys([*options.systems, "before"]))
    elif "before" in options.systems:
        parser.error("the system before needs --before")
    return options


def main() -> None:
    options = parse()
    agents.ENVIRONMENT.update(agents.KEEP_HEAP, TQDM_DISABLE="1")
    run, lones = Runs(options).result, [Trial("full", options.steps, TASKS["full"].lr, seed) for seed in options.seeds]
    print("| Mbit/s | system | sooner (range) | loss minus one machine's | steps | sent by a peer | |")
    print("|---" * 7 + "|")
    for mbit in options.mbit:
        for system in options.systems:
            row = cells(measure(run, system, lones, mbit, options), options.steps * options.pace)
            print("|", " | ".join([f"{mbit:g}", SYSTEMS[system], *row]), "|", flush=True)
    print(f"\nOne machine ends at a held-out loss of {fmean(run(lone).loss for lone in lones):.3f}.")


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
