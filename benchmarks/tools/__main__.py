"""Check that real training tools share their batches without edits: python3 -m benchmarks.tools [--jobs ...]

It installs each tool into an environment of its own, and runs it with a tiny model, alone and on two peers with a new
run's settings. Each process has one thread, and no step is paced. A job fails unless each peer computes at most 55 % of
the lone run's rows, the held-out loss is about the lone one, and the lone run's files come back. Two jobs are
no faster with shared batches, so their peers may train alone. Their rows are counted in a further run, which has
train.batches=shared. In every run the peers must share some batches, and may stop only because of the time of a step.

With --speed, it lengthens each job until it trains for two minutes alone, and times that alone, on two peers and under
torchrun. That takes about three hours. Leave the machine idle.

Needs Linux, Go, micromamba and Debian's dataset-fashion-mnist. Only the installation uses the network.
"""

from __future__ import annotations

import argparse
import math
import re
import sys
from pathlib import Path
from statistics import fmean

from benchmarks import ROOT
from benchmarks.common import agents, files
from benchmarks.tools.jobs import JOBS, TOOLS, Job
from benchmarks.tools.runs import Result, measure, prepare

MIN_SECONDS = 120  # of a lone training whose speed counts
AIM_SECONDS = 140  # which leaves room for the variation between runs

# The launcher's lines that report a divided batch, and whole batches for another reason than the time of a step.
DIVISION = re.compile("2 peers divide|each of 2 peers takes")
OBSTACLE = re.compile("each peer takes whole batches: (?!a shared step )")


def result(name: str, arm: str, length: int, repetition: int, options: argparse.Namespace) -> Result:
    job = JOBS[name]
    launcher = f"{options.binary} run --peers=2 --http= {job.flags}"
    commands = {
        "alone": job.command,
        "shared": f"{launcher} -- {job.command}",
        "forced": f"{launcher} --set=train.batches=shared -- {job.command}",
        "torchrun": job.torchrun,
    }
    command = commands[arm].replace("{length}", str(length))
    folder = options.results.resolve() / f"{name}-{length}-{arm}-{repetition}"
    return Result(*files.stored(folder.with_suffix(".json"), lambda: measure(job, command, folder)))


def faults(job: Job, alone: Result, shared: Result, *, must_divide: bool) -> list[str]:
    other_files = sorted({*alone.files} ^ {*shared.files})
    obstacles = [line for line in shared.batches if OBSTACLE.match(line)]
    checks = {
        "the peers have not shared a batch": not any(DIVISION.match(line) for line in shared.batches),
        f"the peers have stopped sharing: {obstacles}": bool(obstacles),
        "a peer has computed too many rows": must_divide and max(shared.rows) > job.max_share * sum(alone.rows),
        "the loss is too high": not shared.loss <= job.max_loss * alone.loss,
        f"these files differ: {other_files}": bool(other_files) or not alone.files,
    }
    return [text for text, holds in checks.items() if holds]


def print_row(name: str, *cells: str) -> None:
    environment = JOBS[name].environment
    print(f"| {name}, with {environment.tool} {environment.version()} |", " | ".join(cells), "|", flush=True)


def check(name: str, options: argparse.Namespace) -> list[str]:
    """Print the row of a short job, and return its faults."""
    job = JOBS[name]
    alone, shared = (result(name, arm, job.length, 0, options) for arm in ("alone", "shared"))
    divided = shared if job.sharing_pays else result(name, "forced", job.length, 0, options)
    print_row(name, shared.method, f"{max(divided.rows) / sum(alone.rows):.0%}", f"{shared.loss:.4g}, {alone.loss:.4g}")
    return sorted({*faults(job, alone, shared, must_divide=False), *faults(job, alone, divided, must_divide=True)})


def speed(name: str, options: argparse.Namespace) -> list[str]:
    """Print the row of a long job, and return its faults."""
    job, length = JOBS[name], JOBS[name].length
    while (seconds := result(name, "alone", length, 0, options).training) < MIN_SECONDS:
        length = math.ceil(length * AIM_SECONDS / seconds)
    arms = ["alone", "shared", *(["torchrun"] if job.torchrun else [])]
    turns = [[result(name, arm, length, n, options) for arm in arms] for n in range(options.repetitions)]
    alone, *others = zip(*turns)
    training, whole = fmean(run.training for run in alone), fmean(run.seconds for run in alone)
    cells = [
        f"{training / fmean(run.training for run in runs):.2f}x, {whole / fmean(run.seconds for run in runs):.2f}x"
        for runs in others
    ]
    losses = ", ".join(f"{fmean(run.loss for run in runs):.4g}" for runs in (alone, *others))
    methods = " or ".join(sorted({run.method for run in others[0]}))
    print_row(name, str(length), f"{training:.0f} s, {whole:.0f} s", *(cells + ["-"])[:2], methods, losses)
    return sorted({fault for turn in turns for fault in faults(job, turn[0], turn[1], must_divide=job.sharing_pays)})


HEADERS = {
    check: "| job | method | rows of a peer | loss, shared and alone |",
    speed: "| job | length | alone: training, whole command | Starling | torchrun | method | loss in that order |",
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--jobs", nargs="+", choices=JOBS)
    parser.add_argument("--speed", action="store_true", help="time long jobs")
    parser.add_argument("--repetitions", type=int, default=3, help="with --speed; default: 3")
    parser.add_argument("--binary", type=agents.program, default=str(ROOT / "bin/starling"))
    parser.add_argument("--results", type=Path, default=ROOT / "bin/tools", help="finished runs are not repeated")
    options = parser.parse_args()
    compare, known = (speed, TOOLS) if options.speed else (check, JOBS)
    names = options.jobs or list(known)
    if untimed := set(names) - known.keys():
        parser.error(f"--speed does not time the job {min(untimed)}: leave one of them out")
    if not (options.results / "project").exists():
        prepare(options.results.resolve() / "project")
    print(HEADERS[compare])
    failures = []
    for name in names:
        try:
            JOBS[name].environment.install()
            failures += [f"{name}: {fault}" for fault in compare(name, options)]
        except agents.Failed as failure:
            failures.append(f"{name}: {failure}")
    if failures:
        sys.exit("\n".join(failures))


if __name__ == "__main__":
    main()
