"""Time a step of LoRA on a model that does not fit, under Starling and under FSDP2.

make build && python3 -m benchmarks.layers.fsdp

Two machines with one thread each train a random Llama of 1.1 billion weights in float32, on one row each. Under
Starling each script has a cgroup with half of the model's size. FSDP2 has no cap, and each process holds half of the
model's file. One machine with the whole model trains both rows. Nothing is paced. A run's step is its mean after the
first two.

Runs that have a file in --results are not repeated; use a new folder for a new build. Needs Linux, root, Go, iproute2,
PyTorch 2.6, transformers and peft. Leave the machine idle.
"""

from __future__ import annotations

import argparse
import sys
from functools import partial
from pathlib import Path
from statistics import fmean
from typing import Any

from benchmarks.common import agents, files, namespaces, scripts
from benchmarks.layers import runs

PEERS, STEPS, TOKENS = 2, 6, 128
WARM_UP = 2  # steps
LINKS = {"unlimited": 0, "1 Gbit/s": 1000}  # Mbit/s


def job(model: Path) -> list[str]:
    return [*runs.JOB, str(model), f"--steps={STEPS}", f"--tokens={TOKENS}", f"--micro-batches={PEERS}"]


def alone(model: Path, _: float) -> Any:
    return runs.result(runs.run(runs.FOLDER / "fsdp-lone", job(model)))


def starling(model: Path, mbit: float) -> Any:
    flags = [f"--peers={PEERS}", *([f"--link={mbit:g}Mbit"] if mbit else [])]
    with runs.cgroup() as group:
        runs.drop_from_cache(model)
        capped = [*job(model), f"--cgroup={group}", f"--cap={runs.half_of(model)}"]
        return runs.result(runs.run(runs.FOLDER / "fsdp-read", capped, flags))


def fsdp(model: Path, mbit: float) -> Any:
    command = [sys.executable, "-m", "benchmarks.layers.fsdp_job", str(model), str(STEPS), str(TOKENS)]
    return scripts.in_group([command] * PEERS, mbit, timeout=1800)[0]


SYSTEMS = {"one machine": alone, "Starling": starling, "FSDP2": fsdp}
ROWS = [("unlimited", "one machine"), *((link, system) for link in LINKS for system in ("Starling", "FSDP2"))]


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.layers.fsdp", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--layers", type=int, default=22, help="default: 22")
    parser.add_argument("--repetitions", type=int, default=3, help="default: 3")
    parser.add_argument("--results", type=Path, default=runs.FOLDER / "fsdp", help="default: bin/layers/fsdp")
    options = parser.parse_args()
    namespaces.enter("benchmarks.layers.fsdp", PEERS)
    options.results.mkdir(parents=True, exist_ok=True)
    model = runs.random_llama(options.layers)
    steps: dict[tuple[str, str], list[float]] = {row: [] for row in ROWS}
    for repetition in range(options.repetitions):  # the rows take turns, so that a drift in speed affects all alike
        for link, system in ROWS:
            path = files.named(options.results, options.layers, LINKS[link], system, repetition)
            ends = files.stored(path, partial(SYSTEMS[system], model, LINKS[link]))["ends"]
            steps[link, system].append((ends[-1] - ends[WARM_UP - 1]) / (len(ends) - WARM_UP))
    print("| links | system | step (range) | speed-up |\n|---|---|---|---|")
    for (link, system), times in steps.items():
        step = f"{fmean(times):.1f} s ({min(times):.1f} to {max(times):.1f})"
        print(f"| {link} | {system} | {step} | {fmean(steps[ROWS[0]]) / fmean(times):.2f}x |")


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
