"""Runs the trials of the benchmark, and keeps their results."""

from __future__ import annotations

import argparse
import json
import math
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from datetime import datetime
from pathlib import Path

from benchmarks.common import agents
from benchmarks.common.files import save
from benchmarks.speedup.plan import ARMS, Result, Trial

LOOPS = [sys.executable, "-m", "benchmarks.speedup.process"]


def finite(loss: float) -> float:
    """Return infinity for the loss of a run that diverged, so that losses can be compared."""
    return math.inf if math.isnan(loss) else loss


def run_unpaced(script: list[str], folder: Path) -> Result:
    done = subprocess.run(script, env=agents.ENVIRONMENT, capture_output=True, text=True, check=False)
    if done.returncode:
        raise agents.Failed(f"the baseline exited with {done.returncode}: {done.stderr[-2000:]}")
    result = Result(*json.loads((folder / "result.json").read_text()))
    return result._replace(loss=finite(result.loss))


def last_save(peer: agents.Agent) -> float:
    """Return the monotonic time at which a peer began its last checkpoint, or infinity."""
    if not (saves := peer.events("checkpoint")):
        return math.inf
    ended = datetime.fromisoformat(saves[-1]["ts"]).timestamp() - time.time() + time.monotonic()
    return ended - float(saves[-1]["took_s"])


def run_mesh(trial: Trial, script: list[str], folder: Path, options: argparse.Namespace) -> Result:
    settings = ["train.goal=sooner", f"train.min_peers={trial.peers}", f"train.recipe={ARMS[trial.arm].recipe}"]
    settings += ["observe.events.level=window", "checkpoint.keep=1", *options.set, *agents.link_limits(trial.mbit)]
    binary = options.before if trial.before else options.binary
    scripts = [[*script, str(peer)] for peer in range(trial.peers)]
    with agents.start(argparse.Namespace(**{**vars(options), "set": settings, "binary": binary}), scripts) as started:
        agents.watch(started, interval=0.5)
        sent = max(sum(event["sent_bytes"] for event in peer.events("window")) for peer in started)
        agreed = max(map(last_save, started))
    peers = [json.loads(file.read_text()) for file in sorted(folder.glob("result*.json"))]
    if len(peers) < trial.peers:
        raise agents.Failed(f"only {len(peers)} of {trial.peers} peers have a result: see their output with --logs")
    steps = [peer["steps"] for peer in peers]
    return Result(
        loss=max(finite(peer["loss"]) for peer in peers if "loss" in peer),
        steps=steps,
        seconds=max(peer["ended"] for peer in peers) - min(peer["began"] for peer in peers),
        identical=len({peer["model"] for peer in peers}) == 1,
        late=sum(peer["late"] for peer in peers) / sum(steps),
        ending=max(peer["ended"] for peer in peers) - max(peer["computed"] for peer in peers),
        sent=sent,
        saving=max(0, max(peer["ended"] for peer in peers) - agreed),
    )


class Runs:
    """Runs each trial once. The results file lets an interrupted benchmark resume."""

    def __init__(self, options: argparse.Namespace) -> None:
        self._options = options
        self._results = self._load()
        self._stale = {trial for trial in self._results if trial.arm and options.again}
        self._failures: dict[Trial, agents.Failed] = {}

    def result(self, trial: Trial) -> Result:
        """Return the saved result of a trial, or run it."""
        if trial in self._failures:
            raise self._failures[trial]
        if not self._has(trial):
            self._save(trial, self._run(trial))
        return self._results[trial]

    def run_together(self, trials: Sequence[Trial], at_once: int) -> None:
        """Run the trials without a result, as many at a time as have at_once peers between them."""
        waiting = [trial for trial in dict.fromkeys(trials) if not self._has(trial)]
        running: dict[Future[Result], Trial] = {}
        with ThreadPoolExecutor(max(at_once, 1)) as pool:
            while waiting or running:
                free = at_once - sum(trial.peers for trial in running.values())
                if trial := next((trial for trial in waiting if trial.peers <= free or not running), None):
                    waiting.remove(trial)
                    running[pool.submit(self._run, trial)] = trial
                    continue
                for future in wait(running, return_when=FIRST_COMPLETED).done:
                    trial = running.pop(future)
                    try:
                        self._save(trial, future.result())
                    except agents.Failed as error:
                        self._failures[trial] = error

    def _load(self) -> dict[Trial, Result]:
        saved = json.loads(self._options.results.read_text()) if self._options.results.exists() else []
        return {Trial(*trial): Result(*result) for trial, result in saved}

    def _has(self, trial: Trial) -> bool:
        return trial in self._results and trial not in self._stale

    def _run(self, trial: Trial) -> Result:
        with tempfile.TemporaryDirectory() as name:
            script, folder = [*LOOPS, json.dumps(trial), str(self._options.images.resolve()), name], Path(name)
            return run_mesh(trial, script, folder, self._options) if trial.arm else run_unpaced(script, folder)

    def _save(self, trial: Trial, result: Result) -> None:
        print(trial, result, sep="\n  ", file=sys.stderr, flush=True)
        self._results = {**self._load(), trial: result}  # another command may have added to the file
        self._stale.discard(trial)
        self._options.results.parent.mkdir(parents=True, exist_ok=True)
        save(self._options.results, list(self._results.items()))
