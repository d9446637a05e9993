"""The loops and arms of the benchmark, and the table of their results."""

from __future__ import annotations

from collections.abc import Iterator
from statistics import fmean
from typing import NamedTuple

from benchmarks.common.agents import megabytes

WARM_UP = 10  # steps that the median leaves out


class Row(NamedTuple):
    """The arguments of loop.py."""

    weights: int
    tensors: int
    seconds: float
    steps: int

    def __str__(self) -> str:
        computation = f"{1000 * self.seconds:g} ms" if self.seconds else "none"
        return f"{self.weights / 1e6:g} M, {self.tensors}, {computation}"


ROWS = {
    1: Row(100_000, 10, 0, 1000),
    2: Row(1_000_000, 100, 0.05, 150),
    3: Row(11_000_000, 62, 0.1, 80),
    4: Row(38_000_000, 448, 0, 50),
}
# The arms under starling run, with their settings.
SETTINGS = {"shared": ["train.batches=shared"], "exact": ["train.batches=shared", "train.min_bits=32"], "new": []}
ARMS = ["alone", "ddp", *SETTINGS]


class Result(NamedTuple):
    """The result of one run. A figure that does not apply is 0."""

    step: float  # seconds; the median after WARM_UP
    wall: float  # seconds from the end of the second step to the end of the last
    reported: float  # the speed-up
    private: float  # bytes at the peak of the larger agent
    mapped: float  # likewise, with the memory that it shares with its script


HEADER = (
    "| weights, tensors, computation | arm | step | range | over DDP | over alone | true speed-up | reported "
    "| agent's peak | in gradients | with shared memory |\n" + "|---" * 11 + "|"
)


def lines(row: Row, results: dict[str, list[Result]]) -> Iterator[str]:
    """Return a line for each arm. Its figures are means over the repetitions, and its ratios are of those."""
    means = {arm: Result._make(map(fmean, zip(*runs))) for arm, runs in results.items()}
    absent = Result(0, 0, 0, 0, 0)
    alone, ddp = means.get("alone", absent), means.get("ddp", absent)
    for arm, m in means.items():
        steps = [1000 * run.step for run in results[arm]]
        cells = [str(row), arm, f"{1000 * m.step:.2f} ms", f"{min(steps):.2f} to {max(steps):.2f}"]
        cells += [ratio(m.step, ddp.step), ratio(m.step, alone.step), ratio(alone.wall, m.wall), ratio(m.reported, 1)]
        cells += [megabytes(m.private) if m.private else "-"]
        cells += [ratio(size, 4 * row.weights, unit="") for size in (m.private, m.mapped)]
        yield f"| {' | '.join(cells)} |"


def ratio(value: float, base: float, unit: str = "x") -> str:
    return f"{value / base:.2f}{unit}" if value and base else "-"
