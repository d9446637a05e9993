"""Measure how much sooner peers finish a script of the Hugging Face Trainer when they share its batches.

make build && python3 -m benchmarks.batches

Real agents train in real time, so leave the machine idle. Each micro-batch is stretched to a fixed time, which grows
with the peers beyond four. A run's time is from its first step to the last peer's final model. One machine trains
without pacing, and the time of each of its micro-batches is then replaced by that pace. The arm unpaced compares two
measured times. The arms of DDP run the same script under torchrun.

Needs Linux, Go and transformers. The job cnn needs Debian's dataset-fashion-mnist, and lora needs peft and trl.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

from benchmarks.batches.plan import ARMS, JOBS, Arm
from benchmarks.common import agents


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
    settings = ["train.goal=sooner", f"train.min_peers={len(scripts)}", "topology.graph=full"]
    settings += ["observe.events.level=window", *agents.link_limits(arm.mbit), *options.set]
    with agents.start(argparse.Namespace(**{**vars(options), "set": settings}), scripts) as started:
        survivors = started[:-1] if arm.killed else started
        agents.watch(survivors, interval=0.5)
        return read([peer.folder for peer in survivors])


def compare(job: str, arm: Arm, lone: dict[int, Result], options: argparse.Namespace) -> str:
    """Return the cells of an arm's row, given the lone run of each seed."""
    pace = JOBS[job].pace * max(len(arm.speeds) / 4, 1) if arm.paced else 0
    sooner, worse = [], []
    for seed, alone in lone.items():
        result = run_peers(job, seed, arm, pace, options)
        print(job, seed, arm, result, file=sys.stderr, flush=True)
        lone_seconds = alone.seconds + (alone.micro_batches[0] * pace - alone.computed if arm.paced else 0)
        sooner.append(lone_seconds / result.seconds)
        worse.append(result.loss - alone.loss)
    return f"{fmean(sooner):.2f}x | {fmean(worse):+.3f}"


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.batches", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--jobs", nargs="+", choices=JOBS, default=list(JOBS))
    parser.add_argument("--arms", nargs="+", choices=ARMS, default=list(ARMS))
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3], help="default: 1 2 3")
    agents.add_options(parser)
    options = parser.parse_args()
    agents.ENVIRONMENT.update(agents.KEEP_HEAP, GLOO_SOCKET_IFNAME="lo")
    print("| job | peers | sooner | loss minus one machine's |\n|---|---|---|---|")
    for job in options.jobs:
        lone = {seed: run_baseline(script(job, seed, 0)) for seed in options.seeds}
        print(f"| {job} | alone | | ({', '.join(f'{result.loss:.3f}' for result in lone.values())}) |", flush=True)
        for name in options.arms:
            print(f"| {job} | {name} | {compare(job, ARMS[name], lone, options)} |", flush=True)


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
