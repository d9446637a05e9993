"""Runs a tool in a copy of the project, and measures that run."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import time
from collections import Counter
from pathlib import Path
from typing import NamedTuple

from benchmarks import ROOT
from benchmarks.common import agents
from benchmarks.tools import environments
from benchmarks.tools.environments import Environment
from benchmarks.tools.jobs import TEXT, Job

HERE = Path(__file__).parent
OFFLINE = (
    "HF_HUB_OFFLINE HF_HUB_DISABLE_TELEMETRY DO_NOT_TRACK AXOLOTL_DO_NOT_TRACK YOLO_OFFLINE UNSLOTH_DISABLE_STATISTICS"
)


class Result(NamedTuple):
    seconds: float  # of the whole command
    training: float  # from the first forward pass to the last
    rows: list[int]  # of each peer
    loss: float
    files: list[str]
    method: str
    batches: list[str]  # the launcher's lines on how the peers take their batches


def run(command: str, environment: Environment, folder: Path, log: Path, counts: Path | None = None) -> str:
    """Run a command with a tool's programs, and return its output."""
    variables = {
        **agents.ENVIRONMENT,
        **agents.KEEP_HEAP,
        **dict.fromkeys(OFFLINE.split(), "1"),
        "PATH": os.pathsep.join([str(environment.folder / "bin"), os.environ["PATH"]]),
        "PYTHONPATH": os.pathsep.join(map(str, [ROOT, HERE / "counting"] if counts else [ROOT])),
        "ROW_COUNTS": str(counts),
        "YOLO_CONFIG_DIR": str(folder.parent),
    }
    with log.open("w") as output:
        done = subprocess.run(command.split(), cwd=folder, env=variables, stdout=output, stderr=output, check=False)
    if done.returncode:
        raise agents.Failed(f"{command.split()[0]} has ended with code {done.returncode}: see {log}")
    return log.read_text(errors="replace")


def prepare(folder: Path) -> None:
    shutil.rmtree(part := folder.with_suffix(".part"), ignore_errors=True)
    shutil.copytree(HERE / "project", part)
    log = folder.with_suffix(".log")
    for environment, command in (
        (environments.TRL, f"{TEXT} prepare"),
        (environments.ULTRALYTICS, "python shapes.py prepare"),
        (environments.ULTRALYTICS, "yolo settings sync=False"),
    ):
        environment.install()
        run(command, environment, part, log)
    part.rename(folder)


def measure(job: Job, command: str, folder: Path) -> Result:
    counts = folder.with_suffix(".rows")
    for old in folder, counts:
        shutil.rmtree(old, ignore_errors=True)
    shutil.copytree(folder.parent / "project", folder)
    counts.mkdir()
    began = time.monotonic()
    output = run(command, job.environment, folder, folder.with_suffix(".log"), counts)
    seconds = time.monotonic() - began
    passes = [line.split() for path in counts.iterdir() for line in path.read_text().splitlines()]
    rows: Counter[str] = Counter()
    for _, count, peer in passes:
        rows[peer] += int(count)
    times = [float(each[0]) for each in passes]
    written = sorted(str(path.relative_to(folder)) for name in ("out", "runs") for path in folder.glob(f"{name}/**/*"))
    scorer = environments.TRL if job.score.startswith(TEXT) else job.environment
    loss = float(run(job.score, scorer, folder, folder.with_suffix(".score")).split()[-1])
    method = "".join(re.findall(r"(?m)^method +(\w+)", output))
    batches = re.findall(r"(?m)^batches +(.*)", output)
    return Result(seconds, max(times) - min(times), list(rows.values()), loss, written, method, batches)
