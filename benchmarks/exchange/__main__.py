"""Measure the exchanges of real peers with a new run's settings: their cost, their interval, and the ending.

make build && python3 -m benchmarks.exchange --parameters 25M --peers 3 --copied

The model takes a random walk, so the variance between the peers shows how many steps are not averaged, without the
agent's counters. Figures of training are from the middle half of the steps. Needs Linux and PyTorch.
"""

from __future__ import annotations

import argparse
import sys
from statistics import fmean
from typing import Any

import numpy as np

from benchmarks.common import agents
from benchmarks.large.__main__ import count, exchange_period


def unaveraged(walks: list[Any], step: int) -> float:
    """Return the variance between the peers in the middle of a step of the first, over that of one update."""
    now = (walks[0]["began"][step] + walks[0]["computed"][step]) / 2
    samples = [walk["sample"][np.searchsorted(walk["began"], now) - 1] for walk in walks]
    return float(np.var(samples, axis=0, ddof=1).mean() / walks[0]["rate"][step] ** 2)


def measure(options: argparse.Namespace) -> dict[str, str]:
    arguments = [options.parameters, options.steps, options.step_time, "copied" if options.copied else "shared"]
    script = [sys.executable, "-m", "benchmarks.exchange.walk", *map(str, arguments)]
    with agents.start(options, [script] * options.peers) as peers:
        agents.watch(peers, interval=0.2)
        walks = [dict(np.load(peer.folder / "walk.npz")) for peer in peers]
        steps = min(len(walk["computed"]) for walk in walks)
        middle = range(steps // 4, 3 * steps // 4)
        period = max(exchange_period(peer, middle) for peer in peers)
    pause = fmean(walk["began"][step + 1] - walk["computed"][step] for walk in walks for step in middle)
    ended = max(walk["ended"] for walk in walks)
    seconds = ended - min(walk["began"][0] for walk in walks)
    return {
        "steps per exchange of the whole model": f"{period:.1f}",
        "steps that are not averaged": f"{fmean(unaveraged(walks, step) for step in middle):.1f}",
        "pause after a step": f"{pause / options.step_time:.1%}",
        "ending": f"{ended - max(walk['computed'][-1] for walk in walks):.1f} s",
        "speed-up": f"{options.steps * options.step_time / seconds:.2f}x",
        "agent's peak memory": agents.megabytes(max(peer.peak for peer in peers)),
    }


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.exchange", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--parameters", type=count, default="25M", help="default: 25M")
    parser.add_argument("--peers", type=int, choices=range(2, 9), default=3)
    parser.add_argument("--copied", action="store_true", help="hand parameters over as a loop on a GPU does")
    parser.add_argument("--steps", type=count, default=200, help="of the script")
    parser.add_argument("--step-time", type=float, default=0.5, help="seconds")
    parser.add_argument("--mbit", type=float, default=0, help="each peer's rate in each direction; default: no limit")
    agents.add_options(parser)
    options = parser.parse_args()
    options.set[:0] = ["train.goal=sooner", f"train.min_peers={options.peers}", *agents.link_limits(options.mbit)]
    agents.print_table({f"{options.parameters / 1e6:g} M": measure(options)})


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
