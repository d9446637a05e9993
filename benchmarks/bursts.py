"""Measures how much progress two peers keep when they step in bursts, as on-policy reinforcement learning does.

make build && python3 -m benchmarks.bursts

Every step adds 1 to the parameters, so one peer alone keeps 100 %.
"""

from __future__ import annotations

import argparse
import random
import re
import sys
import time

import numpy as np

from benchmarks.common import agents

BURST, BURSTS, MARGIN = 16, 60, 10  # steps after a pause; measured bursts; bursts before and after those
SETTINGS = ["train.recipe=auto", f"train.local_steps={BURST}", "train.recipe=dpsgd", "train.recipe=trickle"]


def train(seed: int) -> None:
    """Run one peer's loop."""
    import starling

    model, values, pauses = {"w": np.full(8, 1000, "f4")}, [], random.Random(seed)
    with starling.session(model) as mesh:
        for _ in range(BURSTS + 2 * MARGIN):
            values.append(float(model["w"][0]))
            time.sleep(pauses.uniform(0.08, 0.12))
            for _ in range(BURST):
                time.sleep(0.003)
                model["w"] += 1
                mesh.step()
    print(f"progress={(values[-MARGIN] - values[MARGIN]) / (BURSTS * BURST)}")


def main() -> None:
    """Print the progress under each setting."""
    parser = argparse.ArgumentParser("python3 -m benchmarks.bursts", description=__doc__)
    agents.add_options(parser)
    parser.add_argument("--peer", type=int, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.peer is not None:
        return train(options.peer)
    script = [sys.executable, "-m", "benchmarks.bursts", f"--binary={options.binary}"]
    scripts = [[*script, f"--peer={i}"] for i in range(2)]
    common, kept = options.set, {}
    for setting in SETTINGS:
        options.set = [*common, setting]
        with agents.start(options, scripts) as peers:
            agents.watch(peers)
            shares = [float(re.findall(r"progress=(\S+)", peer.log())[0]) for peer in peers]
        kept[setting] = f"{50 * sum(shares):.0f} %"
    agents.print_table({"progress kept": kept})


if __name__ == "__main__":
    main()
