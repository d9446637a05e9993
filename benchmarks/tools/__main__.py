"""Check that real training tools share their batches without edits: python3 -m benchmarks.tools [--jobs ...]

It installs each tool into an environment of its own, and runs it with a tiny model, alone and on two peers with a new
run's settings. Each process has one thread, and no step is paced. A job fails unless each peer computes at most 55 % of
the lone run's rows, the held-out loss is about the lone one, and the lone run's files come back.

Needs Linux, Go, micromamba and Debian's dataset-fashion-mnist. Only the installation uses the network.
"""

from __future__ import annotations

import argparse
import os
import re
import shutil
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path
from typing import NamedTuple

from benchmarks import ROOT
from benchmarks.common import agents, files
from benchmarks.tools import environments
from benchmarks.tools.environments import Environment

HERE = Path(__file__).parent
TEXT = "python -m benchmarks.unchanged.text"
TRAINER = (
    "--output_dir out --use_cpu true --bf16 false --learning_rate 2e-3 --per_device_train_batch_size 8 "
    "--gradient_accumulation_steps 4 --gradient_checkpointing false --max_steps 60 --report_to none"
)
SWIFT = "--model base --model_type qwen2 --template default --tuner_type full --torch_dtype float32 --use_hf true"
YOLO = "model=yolo11n.yaml data=shapes/data.yaml imgsz=96 epochs=8 device=cpu amp=False plots=False pretrained=False"
OFFLINE = (
    "HF_HUB_OFFLINE HF_HUB_DISABLE_TELEMETRY DO_NOT_TRACK AXOLOTL_DO_NOT_TRACK YOLO_OFFLINE UNSLOTH_DISABLE_STATISTICS"
)


class Job(NamedTuple):
    environment: Environment
    command: str
    score: str = f"{TEXT} sft"  # prints the held-out loss of the result
    flags: str = ""  # of starling run
    max_share: float = 0.55
    max_loss: float = 1.02  # as a multiple of the lone one


JOBS = {
    "trl": Job(environments.TRL, f"trl sft {TRAINER} --model_name_or_path base --dataset_name data/sft"),
    "axolotl": Job(environments.AXOLOTL, "axolotl train axolotl.yaml"),
    "llamafactory": Job(environments.LLAMAFACTORY, "llamafactory-cli train llamafactory.yaml"),
    "ms-swift": Job(
        environments.SWIFT,
        f"swift pt {TRAINER} {SWIFT} --dataset data/swift/train.jsonl --add_version false --dataloader_num_workers 0",
        f"{TEXT} swift",
    ),
    "unsloth": Job(environments.UNSLOTH, "python with_unsloth.py"),
    # Dropout, noise and BatchNorm differ from the lone run's, as they would with another seed.
    "ultralytics": Job(
        environments.ULTRALYTICS, f"yolo train {YOLO}", "python shapes.py score", "--loss=sum", max_loss=1.1
    ),
    "diffusers": Job(environments.DIFFUSERS, "python with_diffusers.py", "python with_diffusers.py score"),
    "mnist": Job(environments.TRL, "python with_adadelta.py", "python with_adadelta.py score", max_loss=1.1),
    "ranks": Job(environments.TRL, "python with_trainer.py ranks", max_share=0.75),  # two of three processes
    "zero": Job(environments.TRL, "python with_trainer.py zero"),
}


class Result(NamedTuple):
    seconds: float  # of the whole command
    training: float  # from the first forward pass to the last
    rows: list[int]  # of each peer
    loss: float
    files: list[str]
    method: str


def run(command: str, environment: Environment, folder: Path, log: Path, counts: Path | None = None) -> str:
    """Run a command with a tool's programs, and return its output."""
    variables = {
        **agents.ENVIRONMENT,
        **agents.KEEP_HEAP,
        **dict.fromkeys(OFFLINE.split(), "1"),
        "PATH": os.pathsep.join([str(environment.folder / "bin"), os.environ["PATH"]]),
        "PYTHONPATH": os.pathsep.join(map(str, [ROOT, HERE / "counting"] if counts else [ROOT])),
        "ROW_COUNTS": str(counts),
        "TOKENIZERS_PARALLELISM": "false",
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


def measure(job: Job, folder: Path, launcher: str) -> Result:
    counts = folder.with_suffix(".rows")
    for old in folder, counts:
        shutil.rmtree(old, ignore_errors=True)
    shutil.copytree(folder.parent / "project", folder)
    counts.mkdir()
    began = time.monotonic()
    output = run(f"{launcher} {job.command}", job.environment, folder, folder.with_suffix(".log"), counts)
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
    return Result(seconds, max(times) - min(times), list(rows.values()), loss, written, method)


def faults(job: Job, alone: Result, shared: Result) -> list[str]:
    other_files = sorted({*alone.files} ^ {*shared.files})
    checks = {
        "a peer has computed too many rows": max(shared.rows) > job.max_share * sum(alone.rows),
        "the loss is too high": not shared.loss <= job.max_loss * alone.loss,
        f"these files differ: {other_files}": bool(other_files) or not alone.files,
    }
    return [text for text, holds in checks.items() if holds]


def compare(name: str, results: Path, binary: str) -> list[str]:
    """Print the row of a job, and return its faults."""
    job = JOBS[name]
    job.environment.install()

    def result(arm: str, launcher: str) -> Result:
        folder = results / f"{name}-{arm}"
        return Result(*files.stored(folder.with_suffix(".json"), lambda: measure(job, folder, launcher)))

    alone, shared = result("alone", ""), result("shared", f"{binary} run --peers=2 --http= {job.flags} --")
    cells = [
        f"{name}, with {job.environment.tool} {job.environment.version()}",
        shared.method,
        f"{max(shared.rows) / sum(alone.rows):.0%}",
        f"{shared.loss:.4g} and {alone.loss:.4g}",
        f"{alone.training / shared.training:.2f}x of {alone.training:.0f} s",
        f"{alone.seconds / shared.seconds:.2f}x of {alone.seconds:.0f} s",
    ]
    print("|", " | ".join(cells), "|", flush=True)
    return faults(job, alone, shared)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--jobs", nargs="+", choices=JOBS, default=list(JOBS))
    parser.add_argument("--binary", type=agents.program, default=str(ROOT / "bin/starling"))
    parser.add_argument("--results", type=Path, default=ROOT / "bin/tools", help="finished runs are not repeated")
    options = parser.parse_args()
    results = options.results.resolve()
    if not (results / "project").exists():
        prepare(results / "project")
    print("| job | method | rows of a peer | loss, shared and alone | training | whole command |")
    failures = []
    for name in options.jobs:
        try:
            failures += [f"{name}: {fault}" for fault in compare(name, results, options.binary)]
        except agents.Failed as failure:
            failures.append(f"{name}: {failure}")
    if failures:
        sys.exit("\n".join(failures))


if __name__ == "__main__":
    main()
