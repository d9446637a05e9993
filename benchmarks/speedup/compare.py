"""Compares the arms of the benchmark with one machine."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from statistics import fmean
from typing import NamedTuple

from benchmarks.speedup.plan import ARMS, EQUAL, TASKS, Result, Trial, target_of

Run = Callable[[Trial], Result]
DDP_RATES = (1, 2, 4)  # times the tuned rate


class Comparison(NamedTuple):
    """An arm's result for one seed, beside the lone run of that seed."""

    speedup: float
    lone_loss: float
    result: Result


def reach(run: Run, goal: float, first: Trial, most: int) -> Result:
    """Return the result at the number of steps at which a trial reaches a loss, with that number interpolated."""
    return search(run, goal, first, most)[0]


def reach_again(run: Run, lone: Trial, first: Trial) -> Result:
    """Return the result at the lone loss, in one trial if reach has searched with another seed, that of first.

    That trial has the steps that reach found. The slope that reach found corrects them for the trial's loss.
    """
    known, fall = search(run, run(lone._replace(seed=first.seed)).loss, first, lone.steps)
    if lone.seed == first.seed:
        return known
    goal, trial = run(lone).loss, first._replace(seed=lone.seed, steps=round(known.steps[0]))
    if fall is None:
        return run(trial)
    return Result(goal, [steps_at(goal, trial, run(trial).loss, fall)] * first.peers, 0)


def search(run: Run, goal: float, first: Trial, most: int) -> tuple[Result, float | None]:
    """Double a schedule until it reaches a loss or has most steps, and interpolate between the last two.

    Also return the fall of the loss with the logarithm of the steps. It is None if the two do not enclose the goal.
    """
    short = long = first
    while run(long).loss > goal and long.steps < most:
        short, long = long, long._replace(steps=min(2 * long.steps, most))
    if not run(long).loss <= goal < run(short).loss < math.inf:
        return run(long), None
    fall = (run(short).loss - run(long).loss) / math.log(long.steps / short.steps)
    return Result(goal, [steps_at(goal, short, run(short).loss, fall)] * first.peers, 0), fall


def steps_at(goal: float, trial: Trial, loss: float, fall: float) -> float:
    return trial.steps * math.exp((loss - goal) / fall)


def ddp(run: Run, lone: Trial, peers: int, rates: Sequence[float]) -> Result:
    """Return DDP's result at the lone loss. The first schedule has 1/peers of the steps, and selects the rate."""
    shortest = lone._replace(steps=math.ceil(lone.steps / peers), peers=peers)
    first = min((shortest._replace(lr=lr) for lr in rates), key=lambda trial: run(trial).loss)
    return reach(run, run(lone).loss, first, lone.steps)


def mesh_trial(lone: Trial, arm: str, pace: float, settings: str) -> Trial:
    """Return the run of Starling that trains the script of a lone run."""
    return lone._replace(peers=len(ARMS[arm].speeds), arm=arm, pace=pace, settings=settings)


def compare(run: Run, lone: Trial, arm: str, pace: float, settings: str = "") -> Comparison:
    """Run an arm and its lone run."""
    system, peers, alone = ARMS[arm].system, len(ARMS[arm].speeds), run(lone)
    if system == "starling":
        result = run(mesh_trial(lone, arm, pace, settings))
        return Comparison(lone.steps * pace / result.seconds, alone.loss, result)
    rates = [lone.lr, *(factor * TASKS[lone.task].lr for factor in DDP_RATES if system == "ddp-best")]
    result = alone if system == "alone" else ddp(run, lone, peers, rates)
    return Comparison(lone.steps / result.steps[0], alone.loss, result)


def verdict(target: float, speedup: float, excess_loss: float) -> str:
    if not target:
        return "-"
    missed = ["time"] * (speedup < target) + ["loss"] * (not excess_loss <= 0)
    return f"{target:g}x: " + ("missed in " + " and ".join(missed) if missed else "met")


def table(task: str, arms: Mapping[str, Sequence[Comparison]]) -> Iterator[str]:
    """Yield the lines of a Markdown table with the means over the seeds."""
    yield "| arm | sooner (range) | steps per peer | held-out loss | minus lone | one model | late steps | target |"
    yield "|---" * 8 + "|"
    for arm, seeds in arms.items():
        speedups, results = [seed.speedup for seed in seeds], [seed.result for seed in seeds]
        steps = [fmean(peer) for peer in zip(*(result.steps for result in results))]
        excess, real = fmean(seed.result.loss - seed.lone_loss for seed in seeds), ARMS[arm].system == "starling"
        cells = [
            ARMS[arm].title,
            f"{fmean(speedups):.2f}x ({min(speedups):.2f} to {max(speedups):.2f})",
            ", ".join(f"{n:.0f}" for n in (steps if len(set(ARMS[arm].speeds)) > 1 else [fmean(steps)])),
            f"{fmean(result.loss for result in results):.3f}",
            f"{excess:+.3f}",
            f"{sum(result.identical for result in results)} of {len(results)}" if real else "-",
            f"{fmean(result.late for result in results):.0%}" if real else "-",
            verdict(target_of(task, arm), fmean(speedups), excess),
        ]
        yield "| " + " | ".join(cells) + " |"


def curves(arms: Mapping[str, Sequence[Comparison]]) -> dict[str, list[tuple[float, float]]]:
    """Return the mean speed-up by the number of equal peers, for each system."""
    lines: dict[str, list[tuple[float, float]]] = {}
    for name, prefix in ("Starling", "equal"), ("DDP, unchanged rate", "ddp"), ("DDP, best rate", "ddp-best"):
        points = [(n, fmean(seed.speedup for seed in arms[arm])) for n in EQUAL if (arm := f"{prefix}-{n}") in arms]
        if points:
            lines[name] = [(1, 1), *points]
    return lines
