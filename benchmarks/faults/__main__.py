"""Measure the time that four machines lose to a kill and to a freeze, under Starling, torchft and torchrun.

make build && python3 -m benchmarks.faults

The loop sleeps in place of computing, and a step takes 1 s on four machines. A kill ends one script, which its
launcher starts again. A freeze stops a script and its launcher for 30 s. The time lost is how much later the next 75
steps' worth of micro-batches is trained than at the speed before the fault. The repetitions hit different machines, at
different points of a step. They spare the servers of torchft and torchrun, without which those cannot go on.

Runs that have a file in --results are not repeated; use a new folder for a new build. Needs Linux, Go, iproute2 and
torchft 0.2, which has builds up to Python 3.13. Leave the machine idle.
"""

from __future__ import annotations

import argparse
import itertools
import os
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from statistics import fmean

from benchmarks import ROOT
from benchmarks.common import agents, files, namespaces
from benchmarks.faults.launchers import LAUNCHERS
from benchmarks.faults.plan import MACHINES, MICRO_BATCH_SECONDS, MICRO_BATCHES, Record

WARM_UP, BASELINE, AFTER = 10, 15, 75  # steps
FROZEN_SECONDS = 30
STEP_SECONDS = MICRO_BATCHES * MICRO_BATCH_SECONDS / MACHINES


def send(number: int, *processes: int) -> None:
    for process in processes:
        with suppress(ProcessLookupError):
            os.kill(process, number)


def kill(victim: Record) -> None:
    send(signal.SIGKILL, victim.script)


def freeze(victim: Record) -> None:
    send(signal.SIGSTOP, victim.script, victim.parent)
    try:
        time.sleep(FROZEN_SECONDS)
    finally:
        send(signal.SIGCONT, victim.script, victim.parent)


FAULTS = {"kill": kill, "freeze": freeze}


def records_in(folder: Path) -> list[Record]:
    return [Record(*line) for line in agents.json_lines(folder / "records")]


def present_scripts(records: list[Record]) -> list[int]:
    return list({record.machine: record.script for record in records}.values())


def kill_scripts(folder: Path) -> None:
    """torchrun puts its scripts into sessions of their own, so they outlast it."""
    send(signal.SIGKILL, *present_scripts(records_in(folder)))


def advances(records: list[Record]) -> list[Record]:
    """Return the records with which the run got further than ever before."""
    found = records[:1]
    for record in records:
        if record.trained > found[-1].trained:
            found.append(record)
    return found


def is_steady(records: list[Record]) -> bool:
    """Report whether the present script of every machine has taken the steps that precede a fault."""
    steps = [sum(record.script == script for record in records) for script in present_scripts(records)]
    return len(steps) == MACHINES and min(steps) >= WARM_UP + BASELINE


def observe(folder: Path, fault: str, repetition: int, options: argparse.Namespace) -> dict[str, float]:
    """Inject a fault into a started run. Return the time lost, the longest step, and the victim's absence."""
    deadline = time.monotonic() + options.timeout

    def wait(holds: Callable[[list[Record]], bool]) -> list[Record]:
        while not holds(records := records_in(folder)):
            if time.monotonic() > deadline:
                raise agents.Failed("the run has exceeded --timeout: pass --logs to keep its output")
            time.sleep(0.02)
        return records

    before = wait(is_steady)
    first, *_, last = advances(before)[-BASELINE - 1 :]
    speed = (last.trained - first.trained) / (last.time - first.time)
    victim = next(record for record in reversed(before) if record.machine == 2 + repetition % (MACHINES - 1))
    time.sleep(STEP_SECONDS * (repetition + 0.5) / options.repetitions)
    struck = time.monotonic()
    FAULTS[fault](victim)
    after = wait(lambda records: max(record.trained for record in records) >= last.trained + AFTER * MICRO_BATCHES)
    steps = [record for record in advances(after) if record.time >= last.time]
    returns = [record.time for record in after if record.machine == victim.machine and record.time > struck]
    if not returns:
        raise agents.Failed("the victim has not returned: pass --logs to keep its output")
    return {
        "lost": steps[-1].time - last.time - (steps[-1].trained - last.trained) / speed,
        "longest": max(b.time - a.time for a, b in zip(steps, steps[1:])),
        "absence": returns[0] - struck,
        "step": MICRO_BATCHES / speed,
    }


def run(system: str, fault: str, repetition: int, options: argparse.Namespace) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as name, ExitStack() as stack:
        folder = Path(name)
        if options.logs:
            stack.callback(shutil.copytree, folder, options.logs / f"{system}-{fault}-{repetition}-{folder.name}")
        stack.callback(kill_scripts, folder)
        script = ["-m", "benchmarks.faults.loop", system, name, str(options.patience)]
        LAUNCHERS[system](script, folder, options, stack)
        result = observe(folder, fault, repetition, options)
    return result


def print_row(system: str, fault: str, options: argparse.Namespace) -> None:
    runs = []
    for repetition in range(options.repetitions):
        path = files.named(options.results, system, fault, repetition, options.patience, *options.set)
        runs.append(files.stored(path, partial(run, system, fault, repetition, options)))
    lost = [each["lost"] for each in runs]
    cells = [fault, system, f"{fmean(lost):.1f} s ({min(lost):.1f} to {max(lost):.1f})"]
    cells += [f"{fmean(each[key] for each in runs):.2f} s" for key in ("longest", "absence", "step")]
    print("|", " | ".join(cells), "|", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.faults", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--systems", nargs="+", choices=LAUNCHERS, default=list(LAUNCHERS))
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=list(FAULTS))
    parser.add_argument("--repetitions", type=int, default=3, help="default: 3")
    parser.add_argument("--patience", type=float, default=2, help="the timeouts of the other systems; default: 2 s")
    parser.add_argument("--results", type=Path, default=ROOT / "bin/faults", help="default: bin/faults")
    agents.add_options(parser)
    options = parser.parse_args()
    namespaces.enter("benchmarks.faults", hosts=0)  # torchft listens at every address
    options.results.mkdir(parents=True, exist_ok=True)
    print("| fault | system | time lost (range) | longest step | until the victim's next step | usual step |")
    print("|---" * 6 + "|")
    for fault, system in itertools.product(options.faults, options.systems):
        print_row(system, fault, options)


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
