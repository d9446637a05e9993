"""Compares Starling with DistributedDataParallel and hivemind on the same model, data and step times. Linux only.

python3 -m benchmarks.alternatives MNIST_FOLDER
"""

from __future__ import annotations

import argparse
import importlib.util
import itertools
import json
import os
import shutil
import signal
import sys
from collections import defaultdict
from pathlib import Path
from typing import Any

from benchmarks.alternatives.table import Result, table
from benchmarks.alternatives.task import PEERS, SCENARIOS, SYSTEMS, Run
from benchmarks.common import agents

INSTALL = {"torch": "torch", "numpy": "numpy", "hivemind": "'hivemind>=1.1.12,<1.2'"}

# Arguments of hivemind.Optimizer. docs/BENCHMARKS.md lists the other settings that were tried.
HIVEMIND = {
    "use_local_updates": True,
    "target_batch_size": 8192,
    "matchmaking_time": 0.5,
    "averaging_timeout": 5,
    "averager_opts": {"request_timeout": 0.4, "target_group_size": PEERS},
    "tracker_opts": {"default_refresh_period": 0.5},
}


def parse() -> argparse.Namespace:
    """Return the options, after checking that the runs have what they need."""
    parser = argparse.ArgumentParser("python3 -m benchmarks.alternatives", description=__doc__.splitlines()[0])
    parser.add_argument("data", type=Path, help="folder of the four .gz files")
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=SYSTEMS)
    parser.add_argument("--scenarios", nargs="+", choices=SCENARIOS, default=list(SCENARIOS))
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3, 4, 5])
    parser.add_argument("--rate", type=float, default=0.02, help="the learning rate of all systems")
    parser.add_argument("--target", type=float, default=0.95, help="accuracy that every peer must reach")
    parser.add_argument("--seconds", type=float, default=60, help="of training, after which a run is given up")
    parser.add_argument("--hivemind", type=json.loads, default={}, metavar="JSON", help="arguments of its Optimizer")
    parser.add_argument("--results", type=Path, help="a file that keeps results; runs that it has are not repeated")
    parser.add_argument("--no-namespace", action="store_true", help="use this network, and count all loopback traffic")
    agents.add_options(parser)
    options = parser.parse_args()
    for module, package in INSTALL.items():
        if (module not in SYSTEMS or module in options.systems) and not importlib.util.find_spec(module):
            other = ", or pass --systems ddp starling" if module in SYSTEMS else ""
            parser.error(f"{module} is not installed: run {sys.executable} -m pip install {package}{other}")
    if not (options.data / "train-images-idx3-ubyte.gz").exists():
        parser.error(f"{options.data} has no train-images-idx3-ubyte.gz: pass the folder of the MNIST files")
    if not isinstance(options.hivemind, dict):
        parser.error("""--hivemind is not an object: pass one such as '{"target_batch_size": 2048}'""")
    if not options.no_namespace and not (shutil.which("unshare") and shutil.which("ip")):
        parser.error(
            "a network namespace needs unshare and ip: install util-linux and iproute2, or pass --no-namespace"
        )
    return options


def plan(options: argparse.Namespace) -> list[Run]:
    """List the runs. The systems take turns, so that a change in the machine's load affects all of them."""
    settings: dict[str, dict[str, Any]] = {
        "ddp": {},
        "starling": {"set": options.set},
        "hivemind": {**HIVEMIND, **options.hivemind},
    }
    common = str(options.data.resolve()), options.rate, options.target, options.seconds
    combinations = itertools.product(options.seeds, options.scenarios, options.systems)
    return [Run(system, scenario, seed, *common, settings[system]) for seed, scenario, system in combinations]


def main() -> None:
    options = parse()
    if not options.no_namespace:
        again = [sys.executable, "-m", "benchmarks.alternatives", *sys.argv[1:], "--no-namespace"]
        inside = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh", *again]
        # In a process namespace, the daemons of a peer that has crashed end with this script.
        apart = ["--map-root-user", "--net", "--pid", "--mount-proc", "--kill-child"]
        os.execvp("unshare", ["unshare", *apart, *inside])
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the peers are killed too

    os.environ["OMP_NUM_THREADS"] = "1"
    from benchmarks.alternatives.peer import Task  # needs the packages that parse has checked
    from benchmarks.alternatives.run import record, score

    runs, task = plan(options), Task(options.data)
    options.set = ["train.goal=sooner", "observe.events.level=window", *options.set]  # as in a new run
    kept = agents.json_lines(options.results) if options.results else []
    results: dict[tuple[str, str], dict[int, Result]] = defaultdict(dict)
    for run in runs:
        result = next((Result(**line["result"]) for line in kept if line["run"] == run._asdict()), None)
        if result is None:
            try:
                result = score(task, run, record(task, run, options))
            except agents.Failed as error:
                sys.exit(f"{run.system}, {run.scenario}, seed {run.seed}: {error}")
            outcome = f"{'after' if result.reached else 'not within'} {result.seconds:.1f} s, {result.steps} steps"
            print(f"{run.system}, {run.scenario}, seed {run.seed}: {outcome}", file=sys.stderr)
            if options.results:
                with options.results.open("a") as file:
                    print(json.dumps({"run": run._asdict(), "result": result._asdict()}), file=file)
        results[run.system, run.scenario][run.seed] = result
    print("\n".join(table(results)))


if __name__ == "__main__":
    main()
