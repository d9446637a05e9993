"""Measure how much sooner peers finish a script of the Hugging Face Trainer when they share its batches.

make build && python3 -m benchmarks.batches

Real agents train in real time, so leave the machine idle. Each micro-batch is stretched to a fixed time, in proportion
to the combined speed of the peers. That leaves the cores mostly idle, so the seeds of a paced arm run at once. A run's
time is from its first step to the last peer's final model. One machine trains without pacing, and the time of each of
its micro-batches is then replaced by that pace. The arm unpaced compares two measured times. The arms of DDP run the
same script under torchrun. Runs that have a file in --results are not repeated; use a new folder for a new build.

Needs Linux, Go and transformers. The job cnn needs Debian's dataset-fashion-mnist, and lora needs peft and trl.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import fmean
from typing import NamedTuple
from urllib.parse import quote

from benchmarks import ROOT
from benchmarks.batches.plan import ARMS, JOBS, PUBLISHED, Arm
from benchmarks.common import agents, files, plot


class Result(NamedTuple):
    """The result of one run."""

    seconds: float
    loss: float
    micro_batches: list[int]  # by peer
    computed: float  # seconds of the first peer in its micro-batches, without pacing


def script(job: str, seed: int, pace: float | str, fate: str = "finishes") -> list[str]:
    return [sys.executable, "-m", "benchmarks.batches.job", job, str(seed), str(pace), fate]


def read(folders: list[Path]) -> Result:
    peers = [json.loads((folder / "result.json").read_text()) for folder in folders]
    seconds = max(peer["ended"] for peer in peers) - min(peer["began"] for peer in peers)
    micro_batches = [peer["micro_batches"] for peer in peers]
    return Result(seconds, max(peer["loss"] for peer in peers), micro_batches, peers[0]["computed"])


def ddp_script(job: str, seed: int, paces: list[float]) -> list[str]:
    launcher = [sys.executable, "-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1"]
    return [*launcher, f"--nproc-per-node={len(paces)}", *script(job, seed, ",".join(map(str, paces)))[1:]]


def run_baseline(command: list[str]) -> Result:
    with tempfile.TemporaryDirectory() as folder:
        done = subprocess.run(command, cwd=folder, env=agents.ENVIRONMENT, capture_output=True, text=True, check=False)
        if done.returncode:
            raise agents.Failed(f"the baseline exited with {done.returncode}: {done.stderr[-2000:]}")
        return read([Path(folder)])


def run_peers(job: str, seed: int, arm: Arm, pace: float, options: argparse.Namespace) -> Result:
    if arm.ddp:
        return run_baseline(ddp_script(job, seed, [pace / speed for speed in arm.speeds]))
    scripts = [script(job, seed, pace / speed) for speed in arm.speeds]
    if arm.killed:
        scripts[-1] = script(job, seed, pace / arm.speeds[-1], "killed")
    settings = ["train.goal=sooner", f"train.min_peers={len(scripts)}"]
    settings += ["observe.events.level=window", *agents.link_limits(arm.mbit), *options.set]
    with agents.start(argparse.Namespace(**{**vars(options), "set": settings}), scripts, arm.delay) as started:
        survivors = started[:-1] if arm.killed else started
        agents.watch(survivors, interval=0.5)
        return read([peer.folder for peer in survivors])


def stored(path: Path, run: Callable[[], Result]) -> Result:
    return Result(**files.stored(path, lambda: run()._asdict()))


def run_alone(job: str, seed: int, options: argparse.Namespace, name: str = "alone") -> Result:
    return stored(options.results / f"{job}-{name}-{seed}.json", lambda: run_baseline(script(job, seed, 0)))


def compare(job: str, name: str, options: argparse.Namespace) -> list[tuple[float, float]]:
    """Return an arm's speed-up, and its loss minus one machine's, for each seed."""
    arm = ARMS[name]
    pace = JOBS[job].pace * sum(arm.speeds) / 4 if arm.paced else 0
    variant = quote("-".join([job, name, f"{pace:g}", *options.set]), safe="=")

    def one(seed: int) -> tuple[float, float]:
        alone = run_alone(job, seed, options, "alone" if arm.paced else "timed")  # the speed of a machine drifts
        result = stored(options.results / f"{variant}-{seed}.json", lambda: run_peers(job, seed, arm, pace, options))
        lone_seconds = alone.seconds + (alone.micro_batches[0] * pace - alone.computed if arm.paced else 0)
        return lone_seconds / result.seconds, result.loss - alone.loss

    with ThreadPoolExecutor(options.at_once if arm.paced else 1) as pool:
        return list(pool.map(one, options.seeds))


def draw(job: str, sooner: dict[str, float], folder: Path) -> None:
    """Plot the speed-ups of a job's arms, if they include several numbers of equal peers."""
    curves = {
        label: [(1, 1.0), *((n, sooner[f"{prefix}-{n}"]) for n in (2, 4, 8) if f"{prefix}-{n}" in sooner)]
        for label, prefix in (("Starling", "equal"), ("DDP", "ddp"))
    }
    if len(curves["Starling"]) > 2:
        (folder / f"{job}.svg").write_text(plot.svg("Times sooner than one machine", "equal peers", curves))


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.batches", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--jobs", nargs="+", choices=JOBS, default=list(JOBS))
    parser.add_argument("--arms", nargs="+", choices=ARMS, help="default: those of the manual")
    parser.add_argument("--at-once", type=int, default=3, help="paced runs; default: 3")
    parser.add_argument("--results", type=Path, default=ROOT / "bin/batches", help="default: bin/batches")
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3], help="default: 1 2 3")
    agents.add_options(parser)
    options = parser.parse_args()
    agents.ENVIRONMENT.update(agents.KEEP_HEAP, GLOO_SOCKET_IFNAME="lo")
    options.results.mkdir(parents=True, exist_ok=True)
    print("| job | peers | sooner | loss minus one machine's | by seed |\n|---|---|---|---|---|")
    for job in options.jobs:
        losses = ", ".join(f"{run_alone(job, seed, options).loss:.3f}" for seed in options.seeds)
        print(f"| {job} | alone | | | {losses} |", flush=True)
        sooner = {}
        for name in options.arms or PUBLISHED[job]:
            ratios, worse = zip(*compare(job, name, options))
            sooner[name] = fmean(ratios)
            seeds = ", ".join(f"{each:+.3f}" for each in worse)
            print(f"| {job} | {name} | {sooner[name]:.2f}x | {fmean(worse):+.3f} | {seeds} |", flush=True)
        draw(job, sooner, options.results)


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
