"""The comparisons of benchmarks.speedup."""

import argparse
import importlib
import math
import threading
from pathlib import Path

import pytest

BENCHMARKS = Path(__file__).resolve().parents[2] / "benchmarks"


@pytest.mark.skipif(not BENCHMARKS.exists(), reason="needs a clone")
def test_arms_are_compared_at_the_lone_loss(monkeypatch):
    monkeypatch.syspath_prepend(str(BENCHMARKS.parent))
    module = importlib.import_module("benchmarks.speedup.compare")
    lone = module.Trial("cnn", 1024, module.TASKS["cnn"].lr, 1)

    def run(trial):
        if trial.arm:
            loss = {"equal-2": 2.0, "equal-4": 2.5, "uneven": 1.5}[trial.arm]
            return module.Result(loss, [400, 400, 200, 40][: trial.peers], 51.2, identical=trial.arm != "uneven")
        worth = trial.steps / 1024 * trial.peers**0.5 * trial.lr / lone.lr
        return module.Result(2 - math.log2(worth) if trial.lr < 3 * lone.lr else math.inf, [trial.steps], 0)

    names = ["equal-2", "equal-4", "uneven", "ddp-8", "ddp-best-2", "ddp-best-8"]
    arms = {arm: [module.compare(run, lone, arm, pace=0.1)] for arm in names}
    assert list(module.table("cnn", arms))[2:] == [
        "| 2 equal peers | 2.00x (2.00 to 2.00) | 400 | 2.000 | +0.000 | 1 of 1 | 0% | 1.8x: met |",
        "| 4 equal peers | 2.00x (2.00 to 2.00) | 260 | 2.500 | +0.500 | 1 of 1 | 0% | 3x: missed in time and loss |",
        (
            "| speeds 1, 1, 0.5, 0.1 | 2.00x (2.00 to 2.00) | 400, 400, 200, 40 | 1.500 | -0.500 | 0 of 1 | 0% "
            "| 2.1x: missed in time |"
        ),
        "| DDP on 8, unchanged rate | 2.83x (2.83 to 2.83) | 362 | 2.000 | +0.000 | - | - | - |",
        "| DDP on 2, best rate | 2.00x (2.00 to 2.00) | 512 | 1.500 | -0.500 | - | - | - |",
        "| DDP on 8, best rate | 5.66x (5.66 to 5.66) | 181 | 2.000 | +0.000 | - | - | - |",
    ]
    assert module.curves(arms)["DDP, best rate"] == [(1, 1), (2, 2), (8, pytest.approx(2 * 8**0.5))]


@pytest.mark.skipif(not BENCHMARKS.exists(), reason="needs a clone")
def test_another_seed_reaches_its_lone_loss_in_one_trial(monkeypatch):
    monkeypatch.syspath_prepend(str(BENCHMARKS.parent))
    module = importlib.import_module("benchmarks.speedup.compare")
    lone, trials = module.Trial("cnn", 256, 0.1, 2), set()

    def run(trial):  # four peers need 100 steps with the first seed, and 110 with the second
        trials.add(trial)
        needed = 256 if trial.peers == 1 else 90 + 10 * trial.seed
        return module.Result(trial.seed - math.log2(trial.steps / needed), [trial.steps] * trial.peers, 0)

    first = lone._replace(steps=64, seed=1, peers=4)
    result = module.reach_again(run, lone, first)
    assert (result.loss, result.steps) == (2, pytest.approx([110] * 4))
    assert [trial.steps for trial in trials if trial.seed == 2 and trial.peers == 4] == [100]
    assert module.reach_again(run, lone, first._replace(steps=128)).steps == [128] * 4  # the slope is unknown


@pytest.mark.skipif(not BENCHMARKS.exists(), reason="needs a clone")
def test_runs_share_the_machine_and_a_failure_spares_the_others(monkeypatch, tmp_path):
    monkeypatch.syspath_prepend(str(BENCHMARKS.parent))
    module = importlib.import_module("benchmarks.speedup.runs")
    options = argparse.Namespace(results=tmp_path / "results.json", again=False, images=tmp_path)
    trials = [module.Trial("cnn", 8, 0.1, seed, peers, "arm") for seed, peers in enumerate([2, 2, 8, 3])]
    together, running, loads = threading.Barrier(2), [], []

    def run_mesh(trial, *_):
        running.append(trial.peers)
        loads.append(sum(running))
        if trial.peers == 2:
            together.wait(60)
        running.remove(trial.peers)
        if trial.peers == 3:
            raise module.agents.Failed("broken")
        return module.Result(trial.seed, [8], 1)

    monkeypatch.setattr(module, "run_mesh", run_mesh)
    runs = module.Runs(options)
    runs.run_together(trials, at_once=4)
    with pytest.raises(module.agents.Failed, match="broken"):
        runs.result(trials[3])
    assert [module.Runs(options).result(trial).loss for trial in trials[:3]] == [0, 1, 2]
    assert sorted(loads) == [2, 3, 4, 8]
