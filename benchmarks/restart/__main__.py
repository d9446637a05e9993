"""Measure how soon a restarted peer trains again, and how much memory the transfer of its state needs.

make build && python3 -m benchmarks.restart

Two peers share the batches of a loop with Adam, which sleeps in place of computing. The script of one is killed, and
its agent starts it again. The time runs from the first step of that script, which asks for the state, to the first
forward pass that counts. The transfer is the time that the state needs at the rate of the link.

A peer's memory is that of its agent and its script together. The table has its peak from the kill until three steps
after the return, less its peak in the shared steps before.

Needs Linux, Go and PyTorch 2.4. Row 2 needs about 7 GB of memory. Leave the machine idle.
"""

from __future__ import annotations

import argparse
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path

from benchmarks.common import agents
from benchmarks.restart.table import HEADER, KILLED_AFTER, ROWS, Row, Sample, Step, figures, line

PEERS = "peer-1", "peer-2"
INTERVAL = 0.05  # seconds between two samples of memory


def memory_of(records: Path, peer: str) -> int:
    """Return the bytes of a peer's processes. Its script has mapped all that they share."""
    fields = set()
    for record in records.glob(f"{peer}.*"):
        for first in agents.json_lines(record)[:1]:
            fields |= {
                (str(first["agent"]), "RssAnon"),
                (record.suffix[1:], "RssAnon"),
                (record.suffix[1:], "RssShmem"),
            }
    size = 0
    for process, field in fields:
        with suppress(OSError):  # it has exited
            size += agents.memory(f"{process}/status", field)
    return size


def watch(process: subprocess.Popen[bytes], records: Path, options: argparse.Namespace) -> list[list[Sample]]:
    """Wait for a run, and return the samples of each peer's memory."""
    deadline = time.monotonic() + options.timeout
    memory: list[list[Sample]] = [[] for _ in PEERS]
    while process.poll() is None:
        for peer, samples in zip(PEERS, memory):
            samples.append(Sample(time.time(), memory_of(records, peer)))
        if time.monotonic() > deadline:
            raise agents.Failed("it has exceeded --timeout")
        is_capped = sum(samples[-1].size for samples in memory) > options.memory * 1e9
        if is_capped or agents.memory("meminfo", "MemAvailable") < agents.RESERVE:
            raise agents.Failed("it is out of memory: leave this row out of --rows")
        time.sleep(INTERVAL)
    if process.returncode:
        raise agents.Failed(f"it has exited with {process.returncode}")
    return memory


def last_steps(records: Path, peer: str) -> list[Step]:
    """Return the steps of a peer's last script."""
    record = max(records.glob(f"{peer}.*"), key=lambda path: path.stat().st_mtime)
    return [Step(**fields) for fields in agents.json_lines(record)[1:]]


def run(row: Row, options: argparse.Namespace) -> list[float]:
    with tempfile.TemporaryDirectory() as folder:
        project, records, log = (Path(folder, name) for name in ("project", "records", "log"))
        project.mkdir()
        records.mkdir()
        shutil.copy(Path(__file__).with_name("loop.py"), project)
        launcher = [options.binary, "run", "--peers=2", "--no-boot", "--no-backup", "--http="]
        launcher += [f"--link={options.mbit:g}Mbit", *(f"--set={each}" for each in options.set)]
        script = [sys.executable, "loop.py", str(records), *map(str, row), str(KILLED_AFTER)]
        command = agents.capped([*launcher, "--", *script], options.memory * 1e9 / len(PEERS))
        with log.open("w") as output:
            process = subprocess.Popen(
                command, cwd=project, env=agents.ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=output, stderr=output
            )
        try:
            memory = watch(process, records, options)
            return figures(row, last_steps(records, PEERS[0]), last_steps(records, PEERS[1]), memory)
        except agents.Failed as error:
            raise agents.Failed(f"{row} has failed: {error}\n{log.read_text()[-2000:]}") from None
        finally:
            process.terminate()
            subprocess.run([options.binary, "run", "stop"], cwd=project, capture_output=True, check=False)
            process.wait()
            if options.logs:
                shutil.copytree(records, options.logs / str(row.weights), dirs_exist_ok=True)
                shutil.copy(log, options.logs / str(row.weights))


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.restart", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    listed = "; ".join(f"{number}: {row.weights / 1e6:g} M weights" for number, row in ROWS.items())
    parser.add_argument("--rows", nargs="+", type=int, choices=ROWS, default=list(ROWS), help=listed)
    parser.add_argument("--mbit", type=float, default=1000, help="of each link; default: 1000")
    parser.add_argument("--repetitions", type=int, default=3, help="default: 3")
    agents.add_options(parser)
    options = parser.parse_args()
    if options.mbit <= 0:
        parser.error(f"--mbit {options.mbit:g}: give a positive rate")
    print(HEADER, flush=True)
    for number in options.rows:
        runs = [run(ROWS[number], options) for _ in range(options.repetitions)]
        print(line(ROWS[number], options.mbit, runs), flush=True)


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
