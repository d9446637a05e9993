"""Time PyTorch's DDP, its PowerSGD hook, and DiLoCo's all-reduce on the links of benchmarks.links.

python3 -m benchmarks.collectives

Four processes have the tensors of distilgpt2 and paced steps, but no data and no optimizer. Each runs in a network
namespace of its own, behind a token bucket. Needs Linux, iproute2, unshare, PyTorch 2.6 or later, and 10 GB of memory.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
import tempfile
from contextlib import ExitStack

from benchmarks.common import agents, namespaces
from benchmarks.links import PEERS, all_reduce

SYSTEMS = {"ddp": "a step of DDP", "powersgd": "a step with PowerSGD", "diloco": "DiLoCo's all-reduce"}
# A measurement has at most that many steps, and fewer if they would take longer than that many seconds.
MAX_STEPS, ENOUGH = 5, 40


def measure(system: str, mbit: float, pace: float) -> float:
    """Return the seconds of a step."""
    steps = MAX_STEPS if system == "powersgd" else min(max(int(ENOUGH / all_reduce(mbit)[1]), 1), MAX_STEPS)
    environment = {**agents.ENVIRONMENT, **agents.KEEP_HEAP, "GLOO_SOCKET_IFNAME": namespaces.DEVICE}
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        ranks = []
        for rank in range(PEERS):
            host = namespaces.limited(rank, mbit, downlink=False)
            command = [*host, sys.executable, "-m", "benchmarks.collectives.rank"]
            command += [system, str(pace), str(steps), folder, str(rank)]
            ranks.append(stack.enter_context(subprocess.Popen(command, env=environment, stdout=subprocess.PIPE)))
            stack.callback(ranks[-1].kill)
        output, _ = ranks[0].communicate()
    if not output:
        sys.exit(f"{system} at {mbit:g} Mbit/s has failed: see its output above")
    return float(output)


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.collectives", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=list(SYSTEMS))
    parser.add_argument("--mbit", nargs="+", type=float, default=[20, 100, 1000], help="each uplink's rate")
    parser.add_argument("--pace", type=float, default=2.5, help="seconds for a step")
    options = parser.parse_args()
    namespaces.enter("benchmarks.collectives", PEERS)
    columns = {}
    for mbit in options.mbit:
        cells = {SYSTEMS[system]: f"{measure(system, mbit, options.pace):.1f} s" for system in options.systems}
        columns[f"{mbit:g} Mbit/s"] = {**cells, "an ideal all-reduce": f"{all_reduce(mbit)[1]:.1f} s"}
    agents.print_table(columns)


if __name__ == "__main__":
    main()
