"""The rows of the benchmark, and the figures that follow from the records of a run."""

from __future__ import annotations

from statistics import fmean, median
from typing import NamedTuple

from benchmarks.common.agents import Failed, megabytes

STATE = 12  # bytes for each weight: its value and two moments, in float32
KILLED_AFTER = 6  # steps
WARM_UP = 2  # steps whose time and memory do not count
STEPS_AFTER = 3  # for which memory is sampled once the peer trains again


class Row(NamedTuple):
    """The arguments of loop.py."""

    weights: int
    seconds: int
    steps: int


ROWS = {1: Row(30_000_000, 2, 40), 2: Row(100_000_000, 4, 30)}


class Step(NamedTuple):
    """A line of loop.py, with times in seconds."""

    number: int
    began: float
    passes: list[float]  # when each forward pass has begun


class Sample(NamedTuple):
    """The bytes of a peer's agent and script together."""

    time: float
    size: int


HEADER = (
    "| weights | state | shared step | transfer | transfer and three steps | trains again after | steps without it "
    "afterwards | donor's further memory | receiver's |\n" + "|---" * 9 + "|"
)


def figures(row: Row, donor: list[Step], receiver: list[Step], memory: list[list[Sample]]) -> list[float]:
    """Return those of a run. receiver has the steps of the restarted script, and memory is that of both peers."""
    before = [step for step in donor if WARM_UP <= step.number <= KILLED_AFTER]
    shared_step = median(b.began - a.began for a, b in zip(before, before[1:]))
    whole = max(len(step.passes) for step in donor)
    helped = {step.number for step in donor if len(step.passes) < whole}
    trained = [step for step in receiver[1:] if step.number in helped]  # its first step only takes the state
    if not trained:
        raise Failed("the restarted peer has not trained again")
    missed = row.steps - trained[0].number - len(trained)
    found = [shared_step, trained[0].passes[0] - receiver[0].began, missed]
    killed, end = before[-1].began, trained[: STEPS_AFTER + 1][-1].began
    for samples in memory:
        usual = max(size for time, size in samples if before[0].began <= time <= killed)
        further = max(size for time, size in samples if killed <= time <= end) - usual
        found.append(further / (STATE * row.weights))
    return found


def line(row: Row, mbit: float, runs: list[list[float]]) -> str:
    """Return the line with the means of some runs' figures."""
    shared_step, absence, missed, *further = map(fmean, zip(*runs))
    state = STATE * row.weights
    transfer = 8 * state / (mbit * 1e6)
    times = [shared_step, transfer, transfer + 3 * shared_step, absence]
    cells = [f"{row.weights / 1e6:g} M", megabytes(state), *(f"{each:.1f} s" for each in times), f"{missed:.1f}"]
    cells += [f"{each:.2f} states" for each in further]
    return f"| {' | '.join(cells)} |"
