"""Train adapters on models of which the peers keep only some layers, and compare them with the lone runs.

python3 -m benchmarks.layers [PART...]

capped    1.1 billion random weights on two peers, each in a cgroup with half of the model's size; needs root
variants  SmolLM2-135M with trl sft and trl dpo, in 4 bits, with unequal limits, and with a killed peer
speed     a step that reads three quarters of the layers from the page cache, against a resident one
depth     the peak memory with 4 and with 16 layers, under a wide and a narrow cap; needs root

Needs Linux, make build, transformers, peft, trl and bitsandbytes. It fails if a part misses its target.
"""

from __future__ import annotations

import argparse
import json
import statistics
import sys
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from typing import Any

from huggingface_hub import snapshot_download

from benchmarks.common.files import source_text

from . import runs
from .runs import EXACT, FOLDER, JOB, limit_for, run

MAX_DISTANCE, MAX_LOSS_ERROR, MAX_SLOWDOWN = 1e-3, 1e-3, 1.2
RUNS = 3  # of which a time or a peak is the mean
LAYER_MB = 176  # of the random Llama
TRL = (
    "--use_peft --lora_dropout 0 --dtype float32 --bf16 false --use_cpu --output_dir out --max_steps 6 "
    "--logging_steps 1 --per_device_train_batch_size 1 --gradient_accumulation_steps 2 --learning_rate 5e-4 "
    "--report_to none"
)


def smol() -> Path:
    return Path(snapshot_download("HuggingFaceTB/SmolLM2-135M-Instruct", allow_patterns=["*.json", "*.safetensors"]))


def agrees(name: str, out: Any, lone: Any) -> bool:
    distance = runs.distance(out, lone)
    error = max(abs(a - b) for a, b in zip(runs.losses(out), runs.losses(lone), strict=True))
    print(f"{name}: distance {distance:.1e}, largest difference of the losses {error:.1e}")
    return distance <= MAX_DISTANCE and error <= MAX_LOSS_ERROR


def capped() -> Iterator[bool]:
    model = runs.random_llama(22)
    job = [*JOB, str(model), "--steps=4", "--tokens=64"]
    lone = run(FOLDER / "capped-lone", job)
    cap = runs.half_of(model)
    with runs.cgroup() as group:
        job += [f"--cgroup={group}", f"--cap={cap}"]
        fails = run(FOLDER / "capped-plain", job, may_fail=True) is None
        print(f"the plain command {'fails' if fails else 'succeeds'} under {cap / 1e9:.1f} GB")
        runs.drop_from_cache(model)
        yield agrees("capped", run(FOLDER / "capped", job, ["--peers=2", *EXACT]), lone) and fails
        merging = [*job, "--steps=1", "--tokens=16", "--merge"]
        for name, short in ("merging", merging), ("merging in 4 bits", [*merging, "--four-bits"]):
            fits = run(FOLDER / "capped-merge", short, ["--peers=1"], may_fail=True) is not None
            print(f"{name} {'stays within' if fits else 'exceeds'} the cap")
            yield fits


def variants() -> Iterator[bool]:
    model, text = smol(), source_text().decode()
    pieces = [text[start : start + 150] for start in range(0, 15000, 150)]
    pairs = [{"prompt": a, "chosen": b, "rejected": c} for a, b, c in zip(pieces, pieces[1:], pieces[50:])]
    quarter = limit_for(model, 7)
    for tool, rows in ("sft", [{"text": a + b} for a, b in pairwise(pieces)]), ("dpo", pairs):
        (FOLDER / tool).mkdir(exist_ok=True)
        (FOLDER / tool / "train.jsonl").write_text("\n".join(map(json.dumps, rows)))
        job = ["trl", tool, *TRL.split(), f"--model_name_or_path={model}", f"--dataset_name={FOLDER / tool}"]
        out = run(FOLDER / f"{tool}-read", job, ["--peers=2", f"--memory={quarter}", *EXACT])
        yield agrees(f"trl {tool}", out, run(FOLDER / f"{tool}-lone", job))
    job = [*JOB, str(model), "--four-bits"]
    out = run(FOLDER / "4-bits", job, ["--peers=2", "--memory=130MB", *EXACT])
    yield agrees("4 bits", out, run(FOLDER / "4-bits-lone", job))
    job, flags = [*JOB, str(model)], ["--peers=2", f"--memory=peer-2={quarter}", *EXACT]
    lone = run(FOLDER / "smol-lone", job)
    yield agrees("unequal", run(FOLDER / "unequal", job, flags), lone)
    yield agrees("killed", run(FOLDER / "killed", [*job, "--victim=peer-1"], flags), lone)


def step_time(name: str, job: list[str], *flags: str) -> float:
    ends = runs.result(run(FOLDER / name, job, ["--peers=1", *flags]))["ends"]
    return float(statistics.median(b - a for a, b in pairwise(ends)))


def speed() -> Iterator[bool]:
    for name, model, resident in ("SmolLM2-135M", smol(), 7), ("8 layers of 1.1B", runs.random_llama(8), 2):
        job, limit = [*JOB, str(model), "--micro-batches=1", "--steps=8"], f"--memory={limit_for(model, resident)}"
        times = [(step_time("resident", job), step_time("read", job, limit)) for _ in range(RUNS)]
        whole, read = map(statistics.fmean, zip(*times))
        ratio = read / whole
        print(f"{name}: a step takes {read:.2f} s, and {whole:.2f} s with all layers, which is a ratio of {ratio:.2f}")
        yield ratio <= MAX_SLOWDOWN


def depth() -> Iterator[bool]:
    with runs.cgroup() as group:
        for cap in 16_000_000_000, 2_200_000_000:
            peaks = []
            for layers in 4, 16:
                model = runs.random_llama(layers)
                job = [*JOB, str(model), "--micro-batches=1", "--steps=2", f"--cgroup={group}", f"--cap={cap}"]
                flags = ["--peers=1", f"--memory={limit_for(model, 0)}"]
                peak = statistics.fmean(runs.result(run(FOLDER / "depth", job, flags))["peak"] for _ in range(RUNS))
                peaks.append(peak / 1e6)
            print(f"under {cap / 1e9:g} GB, the peak is {peaks[0]:.0f} MB with 4 layers, and {peaks[1]:.0f} MB with 16")
            yield peaks[1] - peaks[0] < LAYER_MB  # the adapter, its optimizer and the inputs of the layers still grow


def main() -> None:
    parts = {part.__name__: part for part in (capped, variants, speed, depth)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"any of {', '.join(parts)} (default: all)")
    names = parser.parse_args().parts or list(parts)
    if unknown := set(names) - parts.keys():
        parser.error(f"there is no part {min(unknown)}")
    FOLDER.mkdir(parents=True, exist_ok=True)
    if missed := [name for name in names if not all(list(parts[name]()))]:
        sys.exit(f"missed: {', '.join(missed)}")


if __name__ == "__main__":
    main()
