"""Measure what sharing a batch adds to a step, beside one machine and DistributedDataParallel (DDP).

make build && python3 -m benchmarks.overhead

The loop sleeps in place of computing. The rows vary its weights, its tensors and the time of that sleep. The arms are:

  alone   the script by itself
  ddp     under torchrun
  shared  under starling run, with train.batches=shared
  exact   likewise, with train.min_bits=32
  new     under starling run, with a new run's settings

The arms of a row take turns, so that a drift in the machine's speed affects all alike. A step's time is the median
after the first ten steps. The true speed-up compares the wall times of all steps but the first two, because the peers
join between those, and wait for each other. Both are those of the process that ends first. An agent's memory is sampled
until it exits, and a gradient has four bytes for each weight.

Needs Linux, Go and PyTorch 2.1. Leave the machine idle.
"""

from __future__ import annotations

import argparse
import json
import re
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from statistics import median

from benchmarks.common import agents
from benchmarks.overhead.table import ARMS, HEADER, ROWS, SETTINGS, WARM_UP, Result, Row, lines

INTERVAL = 0.05  # seconds between two samples of memory


def command_of(arm: str, script: list[str], options: argparse.Namespace) -> list[str]:
    if arm == "alone":
        return [sys.executable, *script]
    if arm == "ddp":
        torchrun = [sys.executable, "-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1"]
        return [*torchrun, f"--nproc-per-node={options.peers}", *script]
    settings = [f"--set={setting}" for setting in SETTINGS[arm] + options.set]
    launcher = [options.binary, "run", f"--peers={options.peers}", "--no-boot", "--http="]
    return [*launcher, *settings, "--", sys.executable, *script]


def watch(process: subprocess.Popen[bytes], records: Path, timeout: float) -> tuple[int, int]:
    """Wait for a command, and return the peak memory of its scripts' parents, without and with shared memory."""
    deadline = time.monotonic() + timeout
    private = mapped = 0
    while process.poll() is None:
        if time.monotonic() > deadline:
            raise agents.Failed("it has exceeded --timeout")
        if agents.memory("meminfo", "MemAvailable") < agents.RESERVE:
            raise agents.Failed("the machine is out of memory: leave this row out of --rows")
        for parent in filter(None, map(Path.read_text, records.glob("*.parent"))):
            with suppress(OSError):  # the process has exited
                own, shared = (agents.memory(f"{parent}/status", field) for field in ("RssAnon", "RssShmem"))
                private, mapped = max(private, own), max(mapped, own + shared)
        time.sleep(INTERVAL)
    if process.returncode:
        raise agents.Failed(f"it has exited with {process.returncode}")
    return private, mapped


def run(row: Row, arm: str, options: argparse.Namespace) -> Result:
    with tempfile.TemporaryDirectory() as folder:
        project, records, log = (Path(folder, name) for name in ("project", "records", "log"))
        project.mkdir()
        records.mkdir()
        shutil.copy(Path(__file__).with_name("loop.py"), project)
        command = command_of(arm, ["loop.py", str(records), *map(str, row)], options)
        command = agents.capped(command, options.memory * 1e9 / options.peers)
        with log.open("w") as output:
            process = subprocess.Popen(
                command, cwd=project, env=agents.ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=output, stderr=output
            )
        try:
            peaks = watch(process, records, options.timeout)
        except agents.Failed as error:
            raise agents.Failed(f"arm {arm} of row {row} has failed: {error}\n{log.read_text()[-2000:]}") from None
        finally:
            process.terminate()
            if arm in SETTINGS:  # the peers outlast their launcher
                subprocess.run([options.binary, "run", "stop"], cwd=project, capture_output=True, check=False)
            process.wait()
            if options.logs:
                options.logs.mkdir(parents=True, exist_ok=True)
                shutil.copy(log, options.logs / f"{row.weights}-{arm}-{time.strftime('%H%M%S')}.log")
        processes: list[list[float]] = [json.loads(path.read_text()) for path in records.glob("*.json")]
        reported = re.search(r"^result .*speed-up ([\d.]+)x", log.read_text(), re.MULTILINE)
    ends = min(processes, key=lambda times: times[-1])
    step = median(end - previous for previous, end in zip(ends[WARM_UP - 1 :], ends[WARM_UP:]))
    private, mapped = peaks if arm in SETTINGS else (0, 0)
    return Result(step, ends[-1] - ends[1], float(reported[1]) if reported else 0, private, mapped)


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.overhead", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    listed = "; ".join(f"{number}: {row}" for number, row in ROWS.items())
    parser.add_argument("--rows", nargs="+", type=int, choices=ROWS, default=list(ROWS), help=listed)
    parser.add_argument("--arms", nargs="+", choices=ARMS, default=ARMS)
    parser.add_argument("--repetitions", type=int, default=3, help="default: 3")
    parser.add_argument("--peers", type=int, choices=(2, 4, 8), default=2, help="default: 2")
    parser.add_argument("--steps", type=int, help="default: from 1000 in row 1 to 20 in row 5")
    agents.add_options(parser)
    options = parser.parse_args()
    if options.repetitions < 1:
        parser.error(f"--repetitions {options.repetitions}: give at least 1")
    if options.steps is not None and options.steps <= WARM_UP:
        parser.error(f"--steps {options.steps}: the first {WARM_UP} are not timed, so give more")
    agents.ENVIRONMENT.update(agents.KEEP_HEAP)
    print(HEADER, flush=True)
    for number in options.rows:
        row = ROWS[number]._replace(steps=options.steps or ROWS[number].steps)
        results: dict[str, list[Result]] = {arm: [] for arm in options.arms}
        for _ in range(options.repetitions):
            for arm, runs in results.items():
                runs.append(run(row, arm, options))
        print(*lines(row, results), sep="\n", flush=True)


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
