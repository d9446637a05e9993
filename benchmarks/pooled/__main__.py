"""Measure peers that lack the memory for a model, and compute its layers for each other.

make build && python3 -m benchmarks.pooled [PART...]

gigabit   four peers with a quarter of the layers each at 1 Gbit/s, against the same peers reading from disk
loopback  the same without a limit on the links, against one machine that holds the whole model
large     one such machine and three of those peers at 1 Gbit/s, against that machine alone
slow      the four peers at 100 Mbit/s with 2,048 tokens, against the same peers reading from disk
fsdp      four ranks of FSDP2 under torchrun at 1 Gbit/s
faults    the adapter of four peers with exact sums against the lone one, also with a killed and with a frozen stage

The layers and the disk sleep like those of QLoRA with a 32B model; see plan.py. A step's time is the median after the
first four steps. Needs Linux, iproute2, transformers and peft. Leave the machine idle. It fails if a target is missed.
"""

from __future__ import annotations

import argparse
import json
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack
from itertools import pairwise
from pathlib import Path
from typing import Any, NamedTuple

import torch
from safetensors.torch import load_file

from benchmarks import ROOT
from benchmarks.common import agents, namespaces

from . import model
from .plan import CASES, LAYERS, MICRO_BATCHES, SCALE, WIDTH, Case

MODEL = ROOT / "bin/pooled/model"
WARM_UP = 4  # steps: the peers audit each other, measure, move their layers, and hold their trials
MAX_DISTANCE = 1e-3
EXACT = ["train.batches=shared", "train.min_bits=32", "train.pool=always"]


class Run(NamedTuple):
    step: float  # seconds
    total: float  # from the end of the first step
    changes: dict[str, torch.Tensor]
    calls: int = 0  # of other peers' stages
    backups: int = 0


def outcome(folder: Path, figures: Sequence[dict[str, float]] = ()) -> Run:
    ends = json.loads((folder / "out/result.json").read_text())
    steps = [b - a for a, b in pairwise(ends)]
    print("  steps:", " ".join(f"{step:.2f}" for step in steps), flush=True)
    counts = (round(sum(each.get(name, 0) for each in figures)) for name in ("pool/calls", "pool/backups"))
    changes = {name: t.clone() for name, t in load_file(folder / "out/changes.safetensors").items()}
    return Run(statistics.median(steps[WARM_UP - 1 :]), sum(steps), changes, *counts)


def job(case: Case, options: argparse.Namespace) -> list[str]:
    return [sys.executable, "-m", "benchmarks.pooled.job", str(MODEL), str(options.steps), str(case.tokens)]


def whole(case: Case, options: argparse.Namespace) -> Run:
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(job(case, options), cwd=folder, env=agents.ENVIRONMENT, check=True, capture_output=True)
        return outcome(Path(folder))


def peers(case: Case, options: argparse.Namespace, settings: Sequence[str] = (), fault: str = "") -> Run:
    """Run the job with the variables of starling run --memory. The last peer gets the fault."""
    path = f"PYTHONPATH={ROOT / 'python/starling/_startup'}:{agents.ENVIRONMENT['PYTHONPATH']}"
    scripts = []
    for resident in case.resident:
        limit = 4 * WIDTH**2 * (resident + 2.5)  # the window has two layers, and the other weights are small
        variables = [path, "STARLING_ATTACH=job", f"STARLING_WEIGHT_LIMIT={limit:.0f}", "STARLING_LAYER_CACHE=layers"]
        scripts.append(["env", *variables, *job(case, options)])
    scripts[-1] += [fault] if fault else []
    settings = ["train.goal=sooner", f"train.min_peers={len(scripts)}", *settings, *options.set]
    with agents.start(argparse.Namespace(**{**vars(options), "set": settings}), scripts, mbit=case.mbit) as started:
        healthy = started[:-1] if fault else started
        agents.watch(healthy, lambda: all((peer.folder / "out/result.json").exists() for peer in healthy), 0.5)
        figures = [{k: v for event in peer.events("figures") for k, v in event["values"].items()} for peer in healthy]
        return outcome(started[0].folder, figures)


def speed(name: str, options: argparse.Namespace) -> bool:
    case = CASES[name]
    baseline = whole(case, options) if case.baseline == "whole" else peers(case, options, ["train.pool=never"])
    run = peers(case, options)
    ratio = baseline.step / run.step
    print(f"{name}: {run.step:.2f} s against {baseline.step:.2f} s, {ratio:.2f}x (target {case.target:.2f}x)")
    print(f"  {baseline.total / run.total:.2f}x with the warm-up; {run.calls} calls of stages, {run.backups} backups")
    return ratio >= case.target


def faults(options: argparse.Namespace) -> bool:
    case, passes = CASES["loopback"], True
    lone = whole(case, options).changes
    for name, fault in ("no fault", ""), ("killed", "SIGKILL"), ("frozen", "SIGSTOP"):
        run = peers(case, options, EXACT, fault)
        distance = length([run.changes[key] - t for key, t in lone.items()]) / length(list(lone.values()))
        print(f"{name}: distance {distance:.1e}; {run.calls} calls of stages, {run.backups} backups")
        passes &= distance <= MAX_DISTANCE and run.calls > 0 and (run.backups > 0 or not fault)
    return passes


def length(tensors: list[Any]) -> float:
    return float(sum(t.double().square().sum() for t in tensors) ** 0.5)


def fsdp(options: argparse.Namespace) -> bool:
    case = CASES["gigabit"]
    launcher = [sys.executable, "-m", "torch.distributed.run", f"--nnodes={MICRO_BATCHES}", "--master-port=29500"]
    launcher += [f"--master-addr={namespaces.address(0)}"]
    variables = {**agents.ENVIRONMENT, "GLOO_SOCKET_IFNAME": namespaces.DEVICE}
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        ranks = []
        for rank in range(MICRO_BATCHES):
            command = [*launcher, f"--node-rank={rank}", f"--local-addr={namespaces.address(rank)}"]
            command += ["-m", "benchmarks.pooled.sharded", "2", str(case.tokens)]
            command = [*namespaces.limited(rank, case.mbit), *agents.capped(command, options.memory * 1e9 / 4)]
            ranks.append(subprocess.Popen(command, cwd=folder, env=variables))
            stack.callback(ranks[-1].terminate)
        if any(rank.wait(options.timeout) for rank in ranks):
            raise agents.Failed("a rank of FSDP2 has failed")
        *_, began, ended = json.loads(Path(folder, "rank-0.json").read_text())
    print(f"fsdp: {ended - began:.1f} s")
    return True


def main() -> None:
    parts: dict[str, Any] = {name: lambda options, name=name: speed(name, options) for name in CASES}
    parts.update(fsdp=fsdp, faults=faults)
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.pooled", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("parts", nargs="*", metavar="PART", help="default: all")
    parser.add_argument("--steps", type=int, default=16, help="default: 16")
    agents.add_options(parser)
    options = parser.parse_args()
    if unknown := set(options.parts) - parts.keys():
        parser.error(f"there is no part {min(unknown)}")
    if options.steps <= WARM_UP + 1:
        parser.error(f"--steps must be above {WARM_UP + 1}")
    namespaces.enter("benchmarks.pooled", MICRO_BATCHES)
    agents.ENVIRONMENT.update(agents.KEEP_HEAP, HF_HUB_OFFLINE="1")
    torch.manual_seed(0)
    model.Model(model.Config()).save_pretrained(MODEL)
    print(f"times and sizes are {SCALE:g} of those of a 32B model, with {LAYERS} layers")
    if missed := [name for name in options.parts or parts if not parts[name](options)]:
        sys.exit(f"missed: {', '.join(missed)}")


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
