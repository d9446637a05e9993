"""Measure memory, step time, link speed and checkpoints of real peers with a model of any size.

make build && python3 -m benchmarks.large --parameters 25M 100M 250M --peers 2

Needs Linux, NumPy and Go. Checkpoints go to $TMPDIR, which should be on a disk with room for three per peer.
Each cell shows the worst peer, as the median of some rounds.

With --gain, which needs PyTorch, the peers have a new run's settings and follow the clock. The model takes a random
walk, so the variance between the peers shows how many steps are not averaged, without the agent's counters.
"""

from __future__ import annotations

import argparse
import itertools
import math
import re
import subprocess
import sys
from collections.abc import Iterable
from statistics import mean, median
from typing import Any

import numpy as np

from benchmarks import ROOT
from benchmarks.common import agents
from benchmarks.common.agents import Agent, models_exchanged
from benchmarks.large import paced

WARM_UP = 6  # steps of the last peer to start, before the measurement begins
ROWS = {  # with their formats
    "agent's peak memory": "{:,.0f} MB",
    "target: half a model + 100 MB": "{:,.0f} MB",
    "trainer's private memory beyond optimizer state": "{:,.0f} MB",
    "step time alone": "{:.3f} s",
    "step time between checkpoints / alone": "{:.3f}",
    "step time with checkpoints / alone": "{:.3f}",
    "checkpoints in the timed steps": "{:g}",
    "steps per exchange of the whole model": "{:.1f}",
    "checkpoint": "{:,.0f} MB",
    "checkpoint / (model + optimizer state)": "{:.3f}",
    "longest pause for a checkpoint": "{:.2f} s",
}
GAIN_ROWS = {
    "steps per exchange of the whole model": "{:.1f}",
    "steps that are not averaged": "{:.1f}",
    "pause after a step": "{:.1%}",
    "ending": "{:.1f} s",
    "speed-up": "{:.2f}x",
    "agent's peak memory": "{:,.0f} MB",
}


def count(text: str) -> int:
    """Parse a positive number such as 25M."""
    value = float(text.upper().replace("K", "e3").replace("M", "e6").replace("B", "e9"))
    if not 1 <= value < 2**31:
        raise ValueError(text)
    return int(value)


def steps_of(peer: Agent) -> list[paced.Step]:
    return [paced.Step(*line) for line in agents.json_lines(peer.folder / "steps")]


def advance(peers: list[Agent], steps: int) -> list[int]:
    """Wait until every peer has taken some more steps, and return their step counts."""
    files = [peer.folder / "steps" for peer in peers]

    def counts() -> list[int]:
        return [file.read_bytes().count(b"\n") if file.exists() else 0 for file in files]

    before = counts()
    agents.watch(peers, lambda: all(now >= then + steps for now, then in zip(counts(), before)))
    return counts()


def exchange_period(peer: Agent, window: range) -> float:
    """Return the steps in which a peer averages as many values with its neighbours as the model has."""
    models = models_exchanged(peer, window)
    return len(window) / models if models else math.inf


def measure(options: argparse.Namespace, parameters: int) -> list[float]:
    """Run one model size alone and in a mesh, and return the figures of ROWS."""
    loop = paced.train(paced.Optimizer(paced.new_model(parameters), 0), options.step_time)
    alone = mean(step.seconds for step in itertools.islice(loop, 1, 1 + WARM_UP))
    del loop
    arguments = [parameters, options.moments, options.step_time, "copied" if options.copied else "shared"]
    with agents.start(options, [[sys.executable, "-m", paced.__name__, *map(str, arguments)]] * options.peers) as peers:
        windows = list(map(range, advance(peers, WARM_UP), advance(peers, options.steps)))
        for peer in peers:
            (peer.folder / "stop").touch()
        agents.watch(peers)
        steps = [steps_of(peer) for peer in peers]
        period = max(map(exchange_period, peers, windows))
        checkpoint = max(peer.checkpoint_bytes() for peer in peers)
    timed = [own[window.start : window.stop] for own, window in zip(steps, windows)]
    between = max(mean([s.seconds for s in own if not s.saved] or [math.nan]) for own in timed)
    pauses = [s.turn for own in steps for s in own if s.saved]
    state = 4 * parameters * options.moments
    return [
        max(peer.peak for peer in peers) / 1e6,
        agents.memory_target(parameters) / 1e6,
        (max(own[-1].private for own in steps) - state) / 1e6,
        alone,
        between / alone,
        max(mean(s.seconds for s in own) for own in timed) / alone,
        max(sum(s.saved for s in own) for own in timed),
        period,
        checkpoint / 1e6,
        checkpoint / (4 * parameters + state),
        max(pauses, default=math.nan),
    ]


def unaveraged(walks: list[Any], step: int) -> float:
    """Return the variance between the peers in the middle of a step of the first, over that of one update."""
    now = (walks[0]["began"][step] + walks[0]["computed"][step]) / 2
    samples = [walk["sample"][np.searchsorted(walk["began"], now) - 1] for walk in walks]
    return float(np.var(samples, axis=0, ddof=1).mean() / walks[0]["rate"][step] ** 2)


def measure_gain(options: argparse.Namespace, parameters: int) -> list[float]:
    """Return the figures of GAIN_ROWS. Those of training are from the middle half of the steps."""
    arguments = [parameters, options.steps, options.step_time, "copied" if options.copied else "shared"]
    script = [sys.executable, "-m", "benchmarks.large.walk", *map(str, arguments)]
    with agents.start(options, [script] * options.peers) as peers:
        agents.watch(peers, interval=0.2)
        walks = [dict(np.load(peer.folder / "walk.npz")) for peer in peers]
        steps = min(len(walk["computed"]) for walk in walks)
        middle = range(steps // 4, 3 * steps // 4)
        period = max(exchange_period(peer, middle) for peer in peers)
    pause = mean(walk["began"][step + 1] - walk["computed"][step] for walk in walks for step in middle)
    ended = max(walk["ended"] for walk in walks)
    seconds = ended - min(walk["began"][0] for walk in walks)
    return [
        period,
        mean(unaveraged(walks, step) for step in middle),
        pause / options.step_time,
        ended - max(walk["computed"][-1] for walk in walks),
        options.steps * options.step_time / seconds,
        max(peer.peak for peer in peers) / 1e6,
    ]


def cell(form: str, figures: Iterable[float]) -> str:
    known = [figure for figure in figures if not math.isnan(figure)]
    return form.format(median(known)) if known else "-"


def column(options: argparse.Namespace, parameters: int) -> dict[str, str]:
    """Run all rounds of one model size, and return the cells by row name."""
    rows, run = (GAIN_ROWS, measure_gain) if options.gain else (ROWS, measure)
    rounds = []
    for _ in range(options.rounds):
        rounds.append(run(options, parameters))
        print(*map(str.format, rows.values(), rounds[-1]), sep="; ", file=sys.stderr)
    return dict(zip(rows, map(cell, rows.values(), zip(*rounds))))


def measure_links() -> dict[str, str]:
    """Return the throughput of each kind of frame relative to raw TLS, for this source tree."""
    command = ["go", "test", "-run=^$", "-bench=^BenchmarkFrames$", "-benchtime=10x", "./gossip"]
    try:
        output = subprocess.check_output(command, cwd=ROOT, text=True)
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"measure the links: {error}; --no-links skips that")
    return dict(re.findall(r"BenchmarkFrames/([\w=/]+).*\s(\S+) tls-ratio", output))


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.large", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--parameters", type=count, nargs="+", default=[25_000_000], help="model sizes (default 25M)")
    parser.add_argument("--peers", type=count, default=3)
    parser.add_argument("--recipe", default="auto")
    parser.add_argument("--copied", action="store_true", help="hand parameters over as a loop on a GPU does")
    parser.add_argument("--steps", type=count, default=120, help="timed steps; with --gain, those of the script")
    parser.add_argument("--gain", action="store_true", help="measure the exchanges and the ending under the gain")
    parser.add_argument("--mbit", type=float, default=0, help="each peer's rate in each direction; default: no limit")
    parser.add_argument("--rounds", type=count, default=5, help="runs of each size")
    parser.add_argument("--step-time", type=float, default=0.5, help="seconds")
    parser.add_argument("--moments", type=int, default=2, help="optimizer state in models (default 2, as in AdamW)")
    parser.add_argument("--no-links", action="store_true", help="skip the link benchmark, which ignores --binary")
    agents.add_options(parser)
    options = parser.parse_args()
    if options.gain and options.peers < 2:
        parser.error("--gain needs at least 2 peers")
    own = ["train.goal=sooner", f"train.min_peers={options.peers}"] if options.gain else ["checkpoint.keep=1"]
    options.set[:0] = [f"train.recipe={options.recipe}", *own, *agents.link_limits(options.mbit)]

    columns: dict[str, dict[str, str]] = {}
    for parameters in options.parameters:
        heading = f"{parameters / 1e6:g} M"
        print(f"{heading} parameters, {options.peers} peers, recipe {options.recipe}", file=sys.stderr)
        try:
            columns[heading] = column(options, parameters)
        except agents.Failed as error:
            print(error, file=sys.stderr)
            columns[heading] = {}
    agents.print_table(columns)
    if not options.no_links:
        print()
        agents.print_table({"throughput over loopback / raw TLS": measure_links()})
    sys.exit(0 if all(columns.values()) else 1)


if __name__ == "__main__":
    main()
