"""Summarises the results of the benchmark."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from statistics import median
from typing import NamedTuple

from benchmarks.alternatives.task import PEERS, SCENARIOS, SYSTEMS, capacity

NAMES = {"ddp": "DDP", "starling": "Starling", "hivemind": "hivemind"}
TIMES = ("time, s", "fastest", "slowest", "to DDP", "to limit")
HEADINGS = ("scenario", "system", *TIMES, "steps", "MB sent", "CPU, s", "memory, MB")


class Result(NamedTuple):
    """The totals of all peers until the last one has reached the target, or else until the run was given up."""

    reached: bool
    seconds: float
    steps: int
    sent: float  # bytes
    cpu: float  # seconds
    memory: int  # bytes, at the end of the run


Results = Mapping[tuple[str, str], Mapping[int, Result]]  # by system and scenario, then by seed


def limits(results: Results, scenario: str) -> dict[int, float]:
    """Return the capacity limit for each seed: DDP's time with equal peers, divided by the scenario's capacity."""
    equal = results.get(("ddp", "equal"), {})
    return {seed: r.seconds / capacity(scenario, PEERS * r.seconds / r.steps) for seed, r in equal.items() if r.reached}


def bound(runs: Mapping[int, Result]) -> str:
    """Return the mark of a figure that may be too low, because a run was given up."""
    return "" if all(r.reached for r in runs.values()) else "≥ "


def ratio(runs: Mapping[int, Result], baseline: Mapping[int, float]) -> str:
    """Format the median ratio of the times to those of the same seeds in a baseline."""
    ratios = [r.seconds / baseline[seed] for seed, r in runs.items() if seed in baseline]
    return f"{bound(runs)}{median(ratios):.2f}" if ratios else "-"


def cells(results: Results, system: str, scenario: str) -> list[str]:
    """Return one row."""
    runs = results[system, scenario]
    ddp = {seed: r.seconds for seed, r in results.get(("ddp", scenario), {}).items() if r.reached}
    times = [r.seconds for r in runs.values()]
    _, seconds, steps, sent, cpu, memory = (float(median(column)) for column in zip(*runs.values()))
    return [
        scenario,
        NAMES[system],
        f"{bound(runs)}{seconds:.1f}",
        f"{min(times):.1f}",
        f"{max(times):.1f}",
        ratio(runs, ddp),
        ratio(runs, limits(results, scenario)),
        f"{steps:,.0f}",
        f"{sent / 1e6:,.0f}",
        f"{cpu:.1f}",
        f"{memory / 1e6:,.0f}",
    ]


def table(results: Results) -> Iterator[str]:
    """Yield the lines of a Markdown table of medians over seeds."""
    yield f"| {' | '.join(HEADINGS)} |"
    yield "|---" * len(HEADINGS) + "|"
    for scenario in SCENARIOS:
        for system in SYSTEMS:
            if (system, scenario) in results:
                yield f"| {' | '.join(cells(results, system, scenario))} |"
