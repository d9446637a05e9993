"""Fine-tune distilgpt2 on Go source, alone and as two peers with default settings.

make build && python3 -m benchmarks.distilgpt2 [--slow 4]

Runs python/examples/pretrained.py with one thread per peer. Needs Linux, Go, PyTorch, transformers and 6 GB of memory.
"""

from __future__ import annotations

import argparse
import re
import subprocess
import sys
import tempfile
from datetime import datetime
from pathlib import Path

from benchmarks import ROOT
from benchmarks.common import agents
from benchmarks.common.agents import Agent, megabytes
from benchmarks.common.files import source_text

EXAMPLE = ROOT / "python/examples/pretrained.py"
SLOWED = [sys.executable, "-m", "benchmarks.distilgpt2.slowed"]


def loss_in(output: str) -> str:
    return str(re.findall(r"held-out loss (\S+)", output)[-1])


def step_times(peer: Agent) -> list[datetime]:
    return [datetime.fromisoformat(event["ts"][:19]) for event in peer.events("step")]


def column(peer: Agent, began: datetime) -> dict[str, str]:
    """Return the results of a peer. A joining peer continues from the step of the model that it fetched."""
    parameters, times = int(re.findall(r"(\d+) parameters in", peer.log())[0]), step_times(peer)
    return {
        "final step": str(peer.events("run.end")[-1]["steps"]),
        "held-out loss": loss_in(peer.log()),
        "first and last step": f"{(times[0] - began).seconds} s, {(times[-1] - began).seconds} s" if times else "-",
        "agent's peak memory": megabytes(peer.peak),
        "target: half a model + 100 MB": megabytes(agents.memory_target(parameters)),
        "checkpoint": megabytes(peer.checkpoint_bytes()),
        "model + AdamW state": megabytes(12 * parameters),
    }


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.distilgpt2", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--steps", type=int, default=96)
    parser.add_argument("--lr", type=float, default=5e-5)
    parser.add_argument("--slow", type=int, default=1, help="slows the second peer, which stops with the first")
    parser.add_argument("--seed", type=int, default=1, help="of the batches; the first peer gets the same as alone")
    agents.add_options(parser)
    options = parser.parse_args()
    if min(options.slow, options.steps) < 1:
        parser.error("--slow and --steps must be at least 1")

    with tempfile.NamedTemporaryFile() as text:
        Path(text.name).write_bytes(source_text())
        script = [str(EXAMPLE), text.name, f"--lr={options.lr}", f"--steps={options.steps}"]
        first = [*SLOWED, "1", str(2 * options.seed), *script]
        second = [*SLOWED, str(options.slow), str(2 * options.seed + 1), *script]
        output = subprocess.check_output(first, env=agents.ENVIRONMENT, text=True)
        columns = {"alone": {"final step": str(options.steps), "held-out loss": loss_in(output)}}
        with agents.start(options, [first, second]) as peers:
            if options.slow > 1:
                agents.watch(peers, lambda: any("held-out loss" in peer.log() for peer in peers))
                peers[1].interrupt()
            agents.watch(peers)
            began = min(time for peer in peers for time in step_times(peer))
            columns.update({f"peer {i}": column(peer, began) for i, peer in enumerate(peers, 1)})
    agents.print_table(columns)


if __name__ == "__main__":
    try:
        main()
    except (agents.Failed, subprocess.CalledProcessError) as error:
        sys.exit(str(error))
