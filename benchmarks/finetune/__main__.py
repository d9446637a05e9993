"""Fine-tune distilgpt2, fully and with LoRA, on four peers with 100 Mbit/s links and one 10x straggler.

make build && python3 -m benchmarks.finetune [--plots docs/plots]

Starling runs in real time with real agents, so leave the machine idle. The baselines train in one process, and their
clocks are computed from the pace and the link rate. Each arm is shown with the best of its trials in --results, where
an interrupted run resumes. Needs Linux, Go, PyTorch, transformers, peft, two cores and 14 GB of memory.
"""

from __future__ import annotations

import argparse
import json
import math
import subprocess
import sys
import tempfile
import zlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from benchmarks import ROOT
from benchmarks.common import agents, plot
from benchmarks.common.agents import megabytes
from benchmarks.common.files import save
from benchmarks.finetune.plan import ARMS, TUNED, Trial

LOOPS = [sys.executable, "-m", "benchmarks.finetune.arms"]


def folder_of(trial: Trial, options: argparse.Namespace) -> Path:
    """Return the directory with the results of all comparable trials of an arm."""
    scenario = f"{trial.seconds:g}s-pace{trial.pace:g}-{trial.mbit:g}mbit-seed{trial.seed}"
    variant = f"-{zlib.crc32(repr(options.set).encode()):08x}" if options.set and trial.arm == "starling" else ""
    return Path(options.results, scenario, trial.method, trial.arm + variant)


def run_mesh(trial: Trial, options: argparse.Namespace) -> dict[str, Any]:
    limits = agents.link_limits(trial.mbit)
    options = argparse.Namespace(**{**vars(options), "set": [*limits, "checkpoint.every=24h", *options.set]})
    with tempfile.TemporaryDirectory() as folder:
        files = [Path(folder, f"{peer}.json") for peer in range(len(ARMS[trial.arm].slowness))]
        scripts = [[*LOOPS, json.dumps(trial._asdict()), str(file), file.stem] for file in files]
        with agents.start(options, scripts) as peers:
            agents.watch(peers, lambda: all(file.exists() for file in files))
            sent = [sum(event["sent_bytes"] for event in peer.events("window")) for peer in peers]
        results = [json.loads(file.read_text()) for file in files]
    return {
        "curve": results[0]["curve"],
        "steps": [result["steps"] for result in results],
        "overruns": [seconds for result in results for seconds in result["overruns"]],
        "sent": max(sent),
        "trainer": results[1]["trainer"],  # peer 0 also holds snapshots
        "agent": max(peer.peak for peer in peers),
    }


def run(trial: Trial, options: argparse.Namespace) -> None:
    """Run a trial unless its result is cached."""
    path = folder_of(trial, options) / f"{trial.settings()}.json"
    path.parent.mkdir(parents=True, exist_ok=True)
    if options.again or not path.exists():
        if trial.arm == "starling":
            save(path, run_mesh(trial, options))
        else:
            subprocess.run([*LOOPS, json.dumps(trial._asdict()), str(path)], env=agents.ENVIRONMENT, check=True)
    print(f"{trial.method}, {trial.arm}, {path.stem}: {final_loss(path):.3f}", file=sys.stderr)


def final_loss(path: Path) -> float:
    loss = float(json.loads(path.read_text())["curve"][-1][1])
    return loss if math.isfinite(loss) else math.inf


def column(path: Path) -> dict[str, str]:
    result = json.loads(path.read_text())
    cells = {"held-out loss": f"{final_loss(path):.3f}", "steps": ", ".join(map(str, result["steps"]))}
    sizes = {"sent": "most sent by a peer", "trainer": "script's memory", "agent": "agent's peak memory"}
    cells.update({name: megabytes(result[key]) for key, name in sizes.items() if key in result})
    if "overruns" in result:
        cells["steps over their pace"] = f"{len(result['overruns'])}, by {sum(result['overruns']):.1f} s in all"
    return {**cells, "settings": path.stem}


def report(method: str, options: argparse.Namespace) -> None:
    """Print and plot the best trial of each arm."""
    best = {}
    for name, arm in ARMS.items():
        paths = folder_of(trials_of(method, name, options)[0], options).glob("*.json")
        if finite := [path for path in paths if final_loss(path) < math.inf]:
            best[arm.title] = min(finite, key=final_loss)
    if not best:
        raise agents.Failed(f"all trials of {method} diverged: lower the learning rate in --settings")
    title = f"distilgpt2, {'LoRA' if method == 'lora' else 'all parameters'}, {options.mbit:g} Mbit/s"
    print(f"\n{title}, after {options.seconds:g} s\n")
    agents.print_table({name: column(path) for name, path in best.items()})
    curves = {name: json.loads(path.read_text())["curve"] for name, path in best.items()}
    start = [curve[0] for curve in curves.values() if curve[0][0] == 0][:1]  # the same for all arms
    picture = plot.svg(f"{title}: held-out loss", "seconds", {name: start + curve for name, curve in curves.items()})
    folder = options.plots or options.results
    folder.mkdir(parents=True, exist_ok=True)
    (folder / f"finetune-{method}.svg").write_text(picture)


def trials_of(method: str, arm: str, options: argparse.Namespace) -> list[Trial]:
    scenario, tuned = (options.seconds, options.pace, options.mbit, options.seed), TUNED[method][arm]
    choices = [given[: len(tuned)] + tuned[len(given) :] for given in options.settings or [tuned]]
    return [Trial(method, arm, *scenario, *choice) for choice in choices]


def numbers(text: str) -> list[float]:
    return [int(word) if word.isdigit() else float(word) for word in text.split(",")]


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.finetune", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--methods", nargs="+", choices=list(TUNED), default=list(TUNED))
    parser.add_argument("--arms", nargs="+", choices=list(ARMS), default=list(ARMS))
    parser.add_argument("--settings", nargs="+", type=numbers, help="trials, each LR[,ROUNDS,OUTER_LR,MOMENTUM]")
    parser.add_argument("--again", action="store_true", help="replaces the cached results of the selected trials")
    parser.add_argument("--seconds", type=float, default=120, help="of training")
    parser.add_argument("--pace", type=float, default=1, help="seconds for a step of a fast peer")
    parser.add_argument("--mbit", type=float, default=100, help="each peer's rate in each direction")
    parser.add_argument("--seed", type=int, default=1, help="of the batches and adapters")
    parser.add_argument("--jobs", type=int, default=2, help="baselines that run at a time")
    parser.add_argument("--results", type=Path, default=ROOT / "bin/finetune", help="default: bin/finetune")
    parser.add_argument("--plots", type=Path, help="a directory for the plots; default: --results")
    agents.add_options(parser)
    options = parser.parse_args()
    if min(options.seconds, options.pace, options.mbit, options.jobs) <= 0:
        parser.error("--seconds, --pace, --mbit and --jobs must be positive")

    agents.ENVIRONMENT.update(agents.KEEP_HEAP, TQDM_DISABLE="1")
    trials = [trial for method in options.methods for arm in options.arms for trial in trials_of(method, arm, options)]
    with ThreadPoolExecutor(options.jobs) as pool:
        list(pool.map(lambda trial: run(trial, options), [trial for trial in trials if trial.arm != "starling"]))
    for trial in trials:
        if trial.arm == "starling":
            run(trial, options)
    for method in options.methods:
        report(method, options)


if __name__ == "__main__":
    try:
        main()
    except (agents.Failed, subprocess.CalledProcessError) as error:
        sys.exit(str(error))
