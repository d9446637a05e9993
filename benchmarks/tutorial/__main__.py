"""Time the tutorial's fine-tune on one machine, under torchrun and under starling run, and plot its loss against time.

make build && python3 -m benchmarks.tutorial

The case faults is paced, so that a step takes 8 s on one machine. One of its four machines has half that speed. The
process of another is killed once, and its launcher starts it again. The case unpaced has two processes with one core
each. Times are those of the whole command. Runs that have a file in --results are not repeated; use a new folder for a
new build.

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
from typing import Any, NamedTuple

from benchmarks import ROOT
from benchmarks.common import agents, files, plot


class Case(NamedTuple):
    """A group of machines."""

    title: str
    row_seconds: tuple[float, ...]  # of each machine; 0: no pacing
    killed_step: float = math.inf


CASES = {
    # The kill is half-way between two checkpoints.
    "faults": Case("four machines: one has half the speed, and one is killed at step 35", (0.25, 0.25, 0.25, 0.5), 35),
    "unpaced": Case("two cores", (0, 0)),
}
SYSTEMS = {"starling": "Starling", "alone": "one machine", "torchrun": "torchrun"}  # with their labels
ENVIRONMENT = {
    **agents.ENVIRONMENT,
    "GLOO_SOCKET_IFNAME": "lo",
    "TOKENIZERS_PARALLELISM": "false",
    "TORCH_DISABLE_SHARE_RDZV_TCP_STORE": "1",  # or torchrun's new processes read the addresses of the dead ones
}


def command_of(system: str, case: Case, shared: str, binary: str) -> list[str]:
    job = ["job.py", shared, str(case.killed_step), *map(str, case.row_seconds)]
    machines = len(case.row_seconds)
    if system == "torchrun":
        torchrun = [sys.executable, "-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1"]
        return [*torchrun, f"--nproc-per-node={machines}", "--max-restarts=1", *job]
    launcher = [binary, "run", f"--peers={machines}", "--http=", "--"] if system == "starling" else []
    return [*launcher, sys.executable, *job]


def run(system: str, case: Case, binary: str, log: Path) -> dict[str, Any]:
    """Return the seconds of the command, its held-out loss, and the time at which each training loss first appeared."""
    with tempfile.TemporaryDirectory() as project, tempfile.TemporaryDirectory() as shared, log.open("w") as output:
        shutil.copy(ROOT / "python/examples/docstrings.py", project)
        shutil.copy(Path(__file__).with_name("job.py"), project)
        call = partial(subprocess.call, cwd=project, env=ENVIRONMENT, stdout=output, stderr=output)
        has_downloaded = call([sys.executable, "-c", "import docstrings; docstrings.build_trainer()"]) == 0
        began = time.time()
        if not has_downloaded or call(command_of(system, case, shared, binary)):
            raise agents.Failed(f"{system} has failed: see {log}")
        seconds = time.time() - began
        expects_kill = system != "alone" and case.killed_step < math.inf
        if expects_kill and not Path(shared, "killed").exists():
            raise agents.Failed(f"no process of {system} was killed: see {log}")
        logs = agents.json_lines(Path(shared, "logs"))
    curve: dict[int, tuple[float, float]] = {}
    for entry in logs:
        if "loss" in entry:
            curve.setdefault(entry["step"], (entry["time"] - began, entry["loss"]))
    held_out = max(entry["eval_loss"] for entry in logs if "eval_loss" in entry)
    return {"seconds": seconds, "held_out": held_out, "curve": list(curve.values())}


def compare(name: str, options: argparse.Namespace) -> None:
    """Print the rows of a case, and write its plot."""
    curves = {}
    for system in options.systems:
        path = options.results / f"{name}-{system}.json"
        result = files.stored(path, partial(run, system, CASES[name], options.binary, path.with_suffix(".log")))
        print(f"| {name} | {SYSTEMS[system]} | {result['seconds']:.0f} s | {result['held_out']:.3f} |", flush=True)
        curves[f"{SYSTEMS[system]}: {result['seconds']:.0f} s"] = result["curve"]
    picture = plot.svg(f"Training loss of 60 steps on {CASES[name].title}", "seconds since the command began", curves)
    (options.results / f"{name}.svg").write_text(picture)


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.tutorial", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES))
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=list(SYSTEMS))
    parser.add_argument("--binary", type=agents.program, default=str(ROOT / "bin/starling"))
    parser.add_argument("--results", type=Path, default=ROOT / "bin/tutorial", help="default: bin/tutorial")
    options = parser.parse_args()
    options.results.mkdir(parents=True, exist_ok=True)
    print("| case | system | whole command | held-out loss |\n|---|---|---|---|")
    for name in options.cases:
        compare(name, options)


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
