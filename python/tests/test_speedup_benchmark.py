"""The comparisons of benchmarks/speedup.py."""

import importlib
import math
from pathlib import Path

import pytest

BENCHMARKS = Path(__file__).resolve().parents[2] / "benchmarks"


@pytest.mark.skipif(not BENCHMARKS.exists(), reason="needs a clone")
def test_arms_are_compared_at_the_lone_loss(monkeypatch):
    monkeypatch.syspath_prepend(str(BENCHMARKS))
    module = importlib.import_module("speedup_compare")
    lone = module.Trial("cnn", 1024, module.TASKS["cnn"].lr, 1)

    def run(trial):
        if trial.arm:
            loss = {"equal-2": 2.0, "equal-4": 2.5, "uneven": 1.5}[trial.arm]
            return module.Result(loss, [400, 400, 200, 40][: trial.peers], 52, identical=trial.arm != "uneven")
        worth = trial.steps / 1024 * trial.peers**0.5 * trial.lr / lone.lr
        return module.Result(2 - math.log2(worth) if trial.lr < 3 * lone.lr else math.inf, [trial.steps], 1.6)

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
    assert module.curves("cnn", arms)["DDP, best rate"] == [(1, 1), (2, 2), (8, pytest.approx(2 * 8**0.5))]
