"""Fine-tune all of SmolLM2-135M on two peers for half an hour, and follow their memory and the held-out loss.

make build && python3 -m benchmarks.endurance

The peers have the settings of a new run, periodic checkpoints included, and limited links. Needs Linux, Go, PyTorch,
transformers, peft, one core and 10 GB of memory.
"""

from __future__ import annotations

import argparse
import sys
from statistics import fmean
from typing import Any

from benchmarks.common import agents
from benchmarks.common.agents import Agent, megabytes, models_exchanged

SCRIPT = [sys.executable, "-m", "benchmarks.endurance.peer"]
PEERS = 2


def print_points(peers: list[Agent]) -> None:
    """Print what the scripts have measured at the same fractions of the schedule."""
    print("| minute | steps of a peer | held-out loss | agent's memory | script's memory |\n" + "|---" * 5 + "|")
    for points in zip(*(agents.json_lines(peer.folder / "points") for peer in peers)):
        first = points[0]
        sizes = [megabytes(max(point[name] for point in points)) for name in ("agent", "script")]
        print(f"| {first['seconds'] / 60:.1f} | {first['steps']} | {first['loss']:.3f} |", " | ".join(sizes), "|")


def totals(peer: Agent, models: float, options: argparse.Namespace) -> dict[str, str]:
    last: dict[str, Any] = agents.json_lines(peer.folder / "points")[-1]
    sent = sum(event["sent_bytes"] for event in peer.events("window"))
    return {
        "speed-up over the script's steps alone": f"{options.steps * options.pace / last['seconds']:.2f}x",
        "steps per exchange of the whole model": f"{last['steps'] / models:.1f}",
        "bits sent for each value averaged": f"{8 * sent / models / last['parameters']:.2f}",
        "late steps": str(last["late"]),
        "agent's peak memory": megabytes(peer.peak),
        "target: half a model + 100 MB": megabytes(agents.memory_target(last["parameters"])),
        "final model": last["model"][:12],
    }


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.endurance", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--model", default="HuggingFaceTB/SmolLM2-135M", help="a name on the hub, or a folder")
    parser.add_argument("--steps", type=int, default=960, help="of the script")
    parser.add_argument("--pace", type=float, default=3.5, help="seconds for a step")
    parser.add_argument("--lr", type=float, default=1e-4)
    parser.add_argument("--mbit", type=float, default=100, help="each peer's rate in each direction")
    agents.add_options(parser)
    parser.set_defaults(timeout=7200)
    options = parser.parse_args()
    if min(options.steps, options.pace, options.lr, options.mbit) <= 0:
        parser.error("--steps, --pace, --lr and --mbit must be positive")
    options.set = ["train.goal=sooner", f"train.min_peers={PEERS}", *agents.link_limits(options.mbit), *options.set]
    agents.ENVIRONMENT.update(agents.KEEP_HEAP, TQDM_DISABLE="1")
    settings = [options.model, str(options.steps), str(options.pace), str(options.lr)]
    with agents.start(options, [[*SCRIPT, *settings, str(peer)] for peer in range(PEERS)]) as peers:
        agents.watch(peers, interval=0.5)
        print_points(peers)
        print()
        models = fmean(models_exchanged(peer, range(sys.maxsize)) for peer in peers)  # also if their moves are unequal
        agents.print_table({f"peer {i}": totals(peer, models, options) for i, peer in enumerate(peers, 1)})


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
