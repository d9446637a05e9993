"""The arithmetic and the counters of the benchmarks."""

import importlib
import subprocess
import sys
from pathlib import Path

import pytest

BENCHMARKS = Path(__file__).resolve().parents[2] / "benchmarks"
pytestmark = pytest.mark.skipif(sys.platform != "linux" or not BENCHMARKS.exists(), reason="needs Linux and a clone")


@pytest.fixture
def load(monkeypatch):
    monkeypatch.syspath_prepend(str(BENCHMARKS.parent))
    return lambda name: importlib.import_module(f"benchmarks.{name}")


@pytest.mark.parametrize("scenario, want", [("equal", 1), ("straggler", 3.1 / 4), ("pauses", 1 / 1.45)])
def test_capacity(load, scenario, want):
    assert load("alternatives.task").capacity(scenario, 0.02) == pytest.approx(want)


def test_table_has_medians_of_ratios_and_marks_runs_that_were_given_up(load):
    module = load("alternatives.table")

    def runs(*times):
        return {seed: module.Result(t < 60, t, int(200 * t), 2e6, 3, 4e6) for seed, t in enumerate(times)}

    results = {
        ("ddp", "equal"): runs(3.1, 3.1, 3.1),
        ("ddp", "straggler"): runs(10, 40, 20),
        ("starling", "straggler"): runs(1, 8, 12),
        ("hivemind", "pauses"): runs(30, 60, 60),
    }
    assert list(module.table(results))[-2:] == [
        "| straggler | Starling | 8.0 | 1.0 | 12.0 | 0.20 | 2.00 | 1,600 | 2 | 3.0 | 4 |",
        "| pauses | hivemind | ≥ 60.0 | 30.0 | 60.0 | - | ≥ 13.35 | 12,000 | 2 | 3.0 | 4 |",
    ]


def test_counters_are_interpolated(load):
    usage = load("alternatives.usage")
    samples = [usage.Usage(10, 1, 100), usage.Usage(12, 2, 300), usage.Usage(14, 6, 400)]
    assert usage.between(samples, 10, 13) == (3, 3, 250)


def test_descendants_include_grandchildren(load):
    script = ["sh", "-c", "sh -c 'echo $$; read x'; true"]
    with subprocess.Popen(script, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        grandchild = int(child.stdout.readline())
        assert {child.pid, grandchild} <= load("alternatives.usage").descendants().keys()


def test_overhead_compares_the_medians_of_the_arms(load):
    module = load("overhead.table")
    results = {
        "alone": [module.Result(step, 10, 0, 0, 0) for step in (0.05, 0.04, 0.09)],
        "exact": [module.Result(0.025, wall, 1.4, 8e6, 12e6) for wall in (8, 30, 7)],
    }
    assert list(module.lines(module.ROWS[2], results)) == [
        "| 1 M, 100, 50 ms | alone | 50.00 ms | 40.00 to 90.00 | - | 1.00x | 1.00x | - | - | - | - |",
        "| 1 M, 100, 50 ms | exact | 25.00 ms | 25.00 to 25.00 | - | 0.50x | 1.25x | 1.40x | 8 MB | 2.00 | 3.00 |",
    ]


def test_restart_counts_from_the_request_to_the_first_portion(load):
    module = load("restart.table")
    passes = [2] * 7 + [4] * 2 + [2] * 3
    donor = [module.Step(i, 2 * i, [2 * i] * count) for i, count in enumerate(passes)]
    receiver = [module.Step(i, 2 * i, [2 * i + 0.5]) for i in (7, 8, 9, 11)]
    memory = [[module.Sample(5, 50e6), module.Sample(16, size), module.Sample(99, 1e9)] for size in (182e6, 110e6)]
    assert module.line(module.Row(10_000_000, 4, 12), 960, donor, receiver, memory) == (
        "| 10 M | 120 MB | 2.0 s | 1.0 s | 7.0 s | 4.5 s | 1 | 1.10 states | 0.50 states |"
    )
