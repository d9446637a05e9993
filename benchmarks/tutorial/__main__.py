"""Time the tutorial's fine-tune on one machine, under torchrun and under starling run, and plot its loss against time.

make build && python3 -m benchmarks.tutorial

The job is paced, so that a step takes 8 s on one machine. One of four machines has half that speed. The process of
another is killed once, and its launcher starts it again. Times are those of the whole command. The table and the curves
are means of the repetitions. Runs that have a file in --results are not repeated; use a new folder for a new build.

With --unpaced, the job runs at its own speed and without a fault, on one core and on two. That draws no plot.

Needs Linux, Go, transformers, accelerate and peft. Leave the machine idle.
"""

from __future__ import annotations

import argparse
import math
import shutil
import subprocess
import sys
import tempfile
import time
from functools import partial
from pathlib import Path
from statistics import fmean
from typing import Any, NamedTuple

from benchmarks import ROOT
from benchmarks.common import agents, files, plot

KILLED_STEP = 35  # half-way between two checkpoints
TITLE = f"Training loss of 60 steps on four machines: one has half the speed, and one is killed at step {KILLED_STEP}"
SYSTEMS = {"starling": "Starling", "alone": "one machine", "torchrun": "torchrun"}  # with their labels


class Setup(NamedTuple):
    """The machines and their fault."""

    row_seconds: tuple[float, ...]  # of each machine
    killed_step: float = math.inf


PACED = Setup((0.25, 0.25, 0.25, 0.5), KILLED_STEP)
UNPACED = Setup((0, 0))


def command_of(system: str, setup: Setup, shared: str, binary: str) -> list[str]:
    job = ["job.py", shared, str(setup.killed_step), *map(str, setup.row_seconds)]
    machines = len(setup.row_seconds)
    if system == "torchrun":
        torchrun = [sys.executable, "-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1"]
        return [*torchrun, f"--nproc-per-node={machines}", "--max-restarts=1", *job]
    launcher = [binary, "run", f"--peers={machines}", "--http=", "--"] if system == "starling" else []
    return [*launcher, sys.executable, *job]


def run(system: str, setup: Setup, binary: str, log: Path) -> dict[str, Any]:
    """Return the seconds of the command, its held-out loss, and the time at which each training loss first appeared."""
    with tempfile.TemporaryDirectory() as project, tempfile.TemporaryDirectory() as shared, log.open("w") as output:
        shutil.copy(ROOT / "python/examples/docstrings.py", project)
        shutil.copy(Path(__file__).with_name("job.py"), project)
        call = partial(subprocess.call, cwd=project, env=agents.ENVIRONMENT, stdout=output, stderr=output)
        has_downloaded = call([sys.executable, "-c", "import docstrings; docstrings.build_trainer()"]) == 0
        began = time.time()
        if not has_downloaded or call(command_of(system, setup, shared, binary)):
            raise agents.Failed(f"{system} has failed: see {log}")
        seconds = time.time() - began
        if system != "alone" and setup == PACED and not Path(shared, "killed").exists():
            raise agents.Failed(f"no process of {system} was killed: see {log}")
        logs = agents.json_lines(Path(shared, "logs"))
    curve: dict[int, tuple[float, float]] = {}
    for entry in logs:
        if "loss" in entry:
            curve.setdefault(entry["step"], (entry["time"] - began, entry["loss"]))
    held_out = max(entry["eval_loss"] for entry in logs if "eval_loss" in entry)
    return {"seconds": seconds, "held_out": held_out, "curve": list(curve.values())}


def compare(options: argparse.Namespace) -> None:
    """Print the table, and write the plot."""
    print("| system | whole command (range) | held-out loss |\n|---|---|---|")
    curves = {}
    setup, suffix = (UNPACED, "-unpaced") if options.unpaced else (PACED, "")
    for system in options.systems:
        paths = [files.named(options.results, system + suffix, n) for n in range(options.repetitions)]
        measure = partial(run, system, setup, options.binary)
        runs = [files.stored(path, partial(measure, path.with_suffix(".log"))) for path in paths]
        times, loss = [each["seconds"] for each in runs], fmean(each["held_out"] for each in runs)
        seconds = f"{fmean(times):.0f} s"
        print(f"| {SYSTEMS[system]} | {seconds} ({min(times):.0f} to {max(times):.0f}) | {loss:.3f} |", flush=True)
        points = zip(*(each["curve"] for each in runs))
        curves[f"{SYSTEMS[system]}: {seconds}"] = [list(map(fmean, zip(*point))) for point in points]
    if setup == PACED:
        (options.results / "faults.svg").write_text(plot.svg(TITLE, "seconds since the command began", curves))


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.tutorial", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--repetitions", type=int, default=3, help="default: 3")
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=list(SYSTEMS))
    parser.add_argument("--unpaced", action="store_true", help="on two real cores, without a fault")
    parser.add_argument("--binary", type=agents.program, default=str(ROOT / "bin/starling"))
    parser.add_argument("--results", type=Path, default=ROOT / "bin/tutorial", help="default: bin/tutorial")
    options = parser.parse_args()
    options.results.mkdir(parents=True, exist_ok=True)
    compare(options)


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
