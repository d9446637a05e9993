"""Time one unedited `trl sft` command alone, under torchrun with two processes, and on two peers.

make build && python3 -m benchmarks.race

Nothing is paced, and each process has one thread. The job trains adapters of rank 16 for pythia-14m on the docstrings
of Python's library, for 40 steps of eight micro-batches with two rows. Runs that have a file in --results are not
repeated; use a new folder for a new build.

Needs Linux, Go, trl and peft. Leave the machine idle.
"""

from __future__ import annotations

import argparse
import ast
import json
import os
import random
import re
import subprocess
import sys
import sysconfig
import time
from functools import partial
from pathlib import Path
from statistics import fmean

from benchmarks import ROOT
from benchmarks.common import agents, files

MODEL = "EleutherAI/pythia-14m"
STEPS, MICRO_BATCHES = 40, 8
MIN_CHARACTERS, HELD_OUT = 61, 32
JOB = (
    f"--model_name_or_path {MODEL} --dtype float32 --dataset_name data --max_length 192 --output_dir out "
    "--use_peft --lora_r 16 --lora_dropout 0 --lora_target_modules all-linear --learning_rate 1e-3 --warmup_steps 4 "
    f"--max_steps {STEPS} --per_device_train_batch_size 2 --eval_strategy steps --eval_steps {STEPS} "
    "--per_device_eval_batch_size 2 --use_cpu --bf16 false --gradient_checkpointing false "
    "--logging_steps 1 --save_strategy no --report_to none --disable_tqdm true"
)
SYSTEMS = "alone", "torchrun", "starling"
ENVIRONMENT = {
    **agents.ENVIRONMENT,
    "PATH": os.pathsep.join([os.path.dirname(sys.executable), os.environ["PATH"]]),
    "HF_HUB_DISABLE_TELEMETRY": "1",
    "TOKENIZERS_PARALLELISM": "false",
}


def write_data(folder: Path) -> None:
    texts = set()
    for module in Path(sysconfig.get_path("stdlib")).glob("[a-z]*.py"):
        for node in ast.walk(ast.parse(module.read_bytes())):
            text = ast.get_docstring(node) if isinstance(node, (ast.ClassDef, ast.FunctionDef)) else None
            if text and len(text) >= MIN_CHARACTERS:
                texts.add(" ".join(text.split()))
    lines = [json.dumps({"text": text}) + "\n" for text in sorted(texts)]
    random.Random(0).shuffle(lines)
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "test.jsonl").write_text("".join(lines[:HELD_OUT]))
    (folder / "train.jsonl").write_text("".join(lines[HELD_OUT:]))


def command_of(system: str, seed: int, binary: str) -> list[str]:
    job = [*JOB.split(), f"--seed={seed}"]
    if system == "torchrun":
        launcher = ["torchrun", "--master-addr=127.0.0.1", "--nproc-per-node=2", "-m", "trl.scripts.sft"]
        ddp = ["--ddp_backend=gloo", "--ddp_find_unused_parameters=false"]
        return [*launcher, *job, *ddp, f"--gradient_accumulation_steps={MICRO_BATCHES // 2}"]
    launcher = [binary, "run", "--peers=2", "--fresh", "--http=", "--"] if system == "starling" else []
    return [*launcher, "trl", "sft", *job, f"--gradient_accumulation_steps={MICRO_BATCHES}"]


def run(command: list[str], project: Path) -> list[float]:
    """Return the seconds of the command and of its training, and the held-out loss."""
    write_data(project / "data")
    log, began = project.with_suffix(".log"), time.monotonic()
    with log.open("w") as output:
        code = subprocess.call(command, cwd=project, env=ENVIRONMENT, stdout=output, stderr=output)
    seconds, text = time.monotonic() - began, log.read_text(errors="replace")
    logged = [re.findall(rf"'{name}': '?([\d.]+)", text) for name in ("train_runtime", "eval_loss")]
    if code or not all(logged):
        raise agents.Failed(f"see {log}")
    return [seconds, *(float(values[-1]) for values in logged)]


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.race", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=SYSTEMS)
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3], help="default: 1 2 3")
    parser.add_argument("--binary", type=agents.program, default=str(ROOT / "bin/starling"))
    parser.add_argument("--results", type=Path, default=ROOT / "bin/race", help="default: bin/race")
    options = parser.parse_args()
    options.results.mkdir(parents=True, exist_ok=True)
    results: dict[str, list[list[float]]] = {system: [] for system in options.systems}
    for seed in options.seeds:  # the systems take turns, because the machine's speed drifts
        for system in options.systems:
            project = options.results.resolve() / f"{system}-{seed}"
            once = partial(run, command_of(system, seed, options.binary), project)
            results[system].append(files.stored(project.with_suffix(".json"), once))
    print("| system | whole command | training | held-out loss |\n|---|---|---|---|")
    for system, runs in results.items():
        print("| {} | {:.0f} s | {:.0f} s | {:.3f} |".format(system, *map(fmean, zip(*runs))))


if __name__ == "__main__":
    try:
        main()
    except agents.Failed as error:
        sys.exit(str(error))
