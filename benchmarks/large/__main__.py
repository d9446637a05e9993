"""Measure memory, step time, link speed and checkpoints of real peers with a model of any size.

make build && python3 -m benchmarks.large --parameters 25M 100M 250M --peers 2

Needs Linux, NumPy and Go. Checkpoints go to $TMPDIR, which should be on a disk with room for three per peer.
Each cell shows the worst peer, as the median of some rounds.
"""

from __future__ import annotations

import argparse
import itertools
import math
import re
import subprocess
import sys
from statistics import mean, median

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


def measure(options: argparse.Namespace, parameters: int) -> dict[str, float]:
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
    figures = [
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
    print(*(form.format(figure) for form, figure in zip(ROWS.values(), figures)), sep="; ", file=sys.stderr)
    return dict(zip(ROWS, figures))


def cell(form: str, figures: list[float]) -> str:
    known = [figure for figure in figures if not math.isnan(figure)]
    return form.format(median(known)) if known else "-"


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
    parser.add_argument("--steps", type=count, default=120, help="timed steps")
    parser.add_argument("--rounds", type=count, default=5, help="runs of each size")
    parser.add_argument("--step-time", type=float, default=0.5, help="seconds")
    parser.add_argument("--moments", type=int, default=2, help="optimizer state in models (default 2, as in AdamW)")
    parser.add_argument("--no-links", action="store_true", help="skip the link benchmark, which ignores --binary")
    agents.add_options(parser)
    options = parser.parse_args()
    options.set = [f"train.recipe={options.recipe}", "checkpoint.keep=1", *options.set]

    columns: dict[str, dict[str, str]] = {}
    for parameters in options.parameters:
        heading = f"{parameters / 1e6:g} M"
        print(f"{heading} parameters, {options.peers} peers, recipe {options.recipe}", file=sys.stderr)
        try:
            rounds = [measure(options, parameters) for _ in range(options.rounds)]
            columns[heading] = {name: cell(form, [r[name] for r in rounds]) for name, form in ROWS.items()}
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
