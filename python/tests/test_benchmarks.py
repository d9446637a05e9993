"""The arithmetic of the benchmarks."""

import importlib
import sys
from pathlib import Path

import pytest

BENCHMARKS = Path(__file__).resolve().parents[2] / "benchmarks"
pytestmark = pytest.mark.skipif(sys.platform != "linux" or not BENCHMARKS.exists(), reason="needs Linux and a clone")


@pytest.fixture
def load(monkeypatch):
    monkeypatch.syspath_prepend(str(BENCHMARKS.parent))
    return lambda name: importlib.import_module(f"benchmarks.{name}")


def test_overhead_compares_the_means_of_the_arms(load):
    module = load("overhead.table")
    results = {
        "alone": [module.Result(step, 10, 0, 0, 0) for step in (0.05, 0.04, 0.09)],
        "exact": [module.Result(0.025, wall, 1.4, 8e6, 12e6) for wall in (8, 9, 7)],
    }
    assert list(module.lines(module.ROWS[2], results)) == [
        "| 1 M, 100, 50 ms | alone | 60.00 ms | 40.00 to 90.00 | - | 1.00x | 1.00x | - | - | - | - |",
        "| 1 M, 100, 50 ms | exact | 25.00 ms | 25.00 to 25.00 | - | 0.42x | 1.25x | 1.40x | 8 MB | 2.00 | 3.00 |",
    ]


def test_restart_counts_from_the_request_to_the_first_portion(load):
    module = load("restart.table")
    passes = [2] * 7 + [4] * 2 + [2] * 3
    donor = [module.Step(i, 2 * i, [2 * i] * count) for i, count in enumerate(passes)]
    receiver = [module.Step(i, 2 * i, [2 * i + 0.5]) for i in (7, 8, 9, 11)]
    memory = [[module.Sample(5, 50e6), module.Sample(16, size), module.Sample(99, 1e9)] for size in (182e6, 110e6)]
    row = module.Row(10_000_000, 4, 12)
    assert module.line(row, 960, [module.figures(row, donor, receiver, memory)]) == (
        "| 10 M | 120 MB | 2.0 s | 1.0 s | 7.0 s | 4.5 s | 1.0 | 1.10 states | 0.50 states |"
    )
