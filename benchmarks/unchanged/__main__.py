"""Check that unchanged commands finish sooner on two peers, and leave the files that they leave on one machine.

python3 -m benchmarks.unchanged

Each command runs alone, on two peers, and on two peers whose speaker is killed half-way. Each process has one thread,
and no step is paced. A cell has the time of the whole command, the held-out loss of the returned model, and the commits
to a mock hub. It also lists any file by which the folder differs from that of the lone run.

Needs Linux, Go, Debian's dataset-fashion-mnist, the libraries of .ci/run, wandb, diffusers and
jsonargparse[signatures]. The job swift needs an environment with ms-swift.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from benchmarks import ROOT
from benchmarks.common import agents, files
from benchmarks.unchanged.hub import Hub

SCRIPT = "python -m benchmarks.unchanged."
TRAINER = (
    "--output_dir out --use_cpu true --bf16 false --learning_rate 1e-3 --per_device_train_batch_size 16 "
    "--eval_strategy steps --eval_steps 100 --save_steps 100 --push_to_hub true --hub_model_id test/model "
    "--hub_strategy end --disable_tqdm true"
)
TRL = f"{TRAINER} --model_name_or_path base --report_to wandb"
SWIFT = "--model base --model_type qwen2 --template default --tuner_type full --torch_dtype float32 --use_hf true"
SWIFT += " --dataset data/swift/train.jsonl --val_dataset data/swift/test.jsonl --add_version false"

# The command of each job, and the one that loads its result.
JOBS = {
    "sft": (f"trl sft {TRL} --dataset_name data/sft --max_steps 400", "text sft"),
    "dpo": (f"trl dpo {TRL} --dataset_name data/dpo --max_steps 200", "text dpo"),
    "swift": (f"swift pt {TRAINER} {SWIFT} --max_steps 400", "text swift"),
    "sentences": (f"{SCRIPT}sentences 3", "sentences score"),
    "lightning": (
        f"{SCRIPT}lightning_cli fit --trainer.max_epochs 3 --trainer.default_root_dir out",
        "lightning_cli score",
    ),
    "keras": (f"{SCRIPT}keras_fit 3", "keras_fit score"),
    "diffusers": (f"{SCRIPT}denoiser 4", "denoiser score"),
}
ARMS = "alone", "together", "killed"
ENVIRONMENT = {
    **agents.ENVIRONMENT,
    "PYTHONPATH": str(ROOT),
    "PATH": os.pathsep.join([os.path.dirname(sys.executable), os.environ["PATH"]]),
    "HF_HUB_OFFLINE": "1",
    "KERAS_BACKEND": "torch",
    "TOKENIZERS_PARALLELISM": "false",
    "WANDB_MODE": "offline",
    "WANDB_ERROR_REPORTING": "false",
}


class Result(NamedTuple):
    seconds: float
    loss: float
    commits: int
    files: list[str]


def script(words: str, folder: Path) -> str:
    return subprocess.check_output((SCRIPT + words).split(), cwd=folder, env=ENVIRONMENT, text=True)


def kill_first_peer(project: Path) -> None:
    """Kill its keeper, agent and script, as a power failure would."""
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if (process / "cwd").readlink().is_relative_to(project / ".starling/peers/peer-1"):
                os.kill(int(process.name), signal.SIGKILL)


def train(command: list[str], project: Path, hub: Hub, kills: bool) -> None:
    log = project.with_suffix(".log")
    with log.open("w") as output:
        process = subprocess.Popen(
            command, cwd=project, env=ENVIRONMENT | hub.environment, stdout=output, stderr=output
        )
    while kills and process.poll() is None:
        if re.search(r"(?m)^progress .*\([4-9]\d %\)", log.read_text(errors="replace")):
            kill_first_peer(project)
            break
        time.sleep(0.2)
    if process.wait() or kills and "now speaks for the run" not in log.read_text(errors="replace"):
        raise agents.Failed(f"see {log}")


def measure(job: str, arm: str, options: argparse.Namespace) -> Result:
    project = options.results / f"{job}-{arm}"
    path = project.with_suffix(".json")
    if not path.exists():
        shutil.rmtree(project, ignore_errors=True)
        shutil.copytree(options.results / "project", project)
        launcher = [] if arm == "alone" else [options.binary, "run", "--peers=2", "--http=", "--"]
        command, score = JOBS[job]
        with Hub() as hub:
            began = time.monotonic()
            train([*launcher, *command.split()], project, hub, kills=arm == "killed")
            seconds = time.monotonic() - began
        written = (str(each.relative_to(project)) for each in (*project.glob("out/**/*"), *project.glob("wandb/off*")))
        names = sorted(re.sub(r"(tfevents|offline-run)[^/]*", r"\1", name) for name in written)
        files.save(path, Result(seconds, float(script(score, project).split()[-1]), len(hub.commits), names))
    return Result(*json.loads(path.read_text()))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--jobs", nargs="+", choices=JOBS, default=[job for job in JOBS if job != "swift"])
    parser.add_argument("--arms", nargs="+", choices=ARMS, default=ARMS)
    parser.add_argument("--binary", type=agents.program, default=str(ROOT / "bin/starling"))
    parser.add_argument("--results", type=Path, default=ROOT / "bin/unchanged", help="finished runs are not repeated")
    options = parser.parse_args()
    options.results = options.results.resolve()
    if not (options.results / "project/data").exists():
        (options.results / "project").mkdir(parents=True, exist_ok=True)
        script("text prepare", options.results / "project")
    print("| job |", " | ".join(options.arms), "|")
    for job in options.jobs:
        results = [measure(job, arm, options) for arm in options.arms]
        cells = [
            ", ".join([f"{r.seconds:.0f} s, {r.loss:.4g}, {r.commits}", *sorted({*r.files} ^ {*results[0].files})])
            for r in results
        ]
        print(f"| {job} |", " | ".join(cells), "|", flush=True)


if __name__ == "__main__":
    main()
