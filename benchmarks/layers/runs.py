"""Runs a command alone and under starling run, and compares the adapters."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import torch
import transformers
from safetensors.torch import load_file

from benchmarks import ROOT
from benchmarks.common import agents

FOLDER = ROOT / "bin/layers"
JOB = [sys.executable, "job.py"]
EXACT = ["--set=train.batches=shared", "--set=train.min_bits=32", "--set=worker.restarts=0"]
BILLION = {"hidden_size": 2048, "intermediate_size": 5632, "num_attention_heads": 32, "num_key_value_heads": 4}


def random_llama(layers: int) -> Path:
    """Save a model with the shape of TinyLlama in bfloat16. With 22 layers it has 1.1 billion weights."""
    path = FOLDER / f"llama-{layers}"
    if not path.exists():
        torch.manual_seed(0)
        config = transformers.LlamaConfig(**BILLION, num_hidden_layers=layers, vocab_size=32000)
        transformers.AutoModelForCausalLM.from_config(config, dtype=torch.bfloat16).save_pretrained(path)
    return path


def half_of(model: Path) -> int:
    """Return half of the bytes that a model of random_llama has in float32."""
    return sum(path.stat().st_size for path in model.glob("*.safetensors"))


def limit_for(model: Path, resident: int) -> str:
    """Return the value of --memory under which a Llama in float32 has some resident layers."""
    meta: Any = torch.device("meta")
    with meta:
        empty = transformers.AutoModelForCausalLM.from_config(transformers.AutoConfig.from_pretrained(model))
    layers = empty.model.layers
    layer = sum(p.numel() for p in layers[0].parameters() if p.dim() > 1)
    return f"{4 * (empty.num_parameters() - (len(layers) - resident - 2) * layer)}B"


def run(folder: Path, command: list[str], flags: list[str] | None = None, may_fail: bool = False) -> Path | None:
    """Run a command in a new folder, under starling run if it has flags. Return its outputs, or None if it fails."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    shutil.copy(Path(__file__).with_name("job.py"), folder)
    if flags is not None:
        command = [str(ROOT / "bin/starling"), "run", "--http=", *flags, "--", *command]
    variables = agents.ENVIRONMENT | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    with open(log := folder.with_suffix(".log"), "w") as output:
        code = subprocess.call(command, cwd=folder, env=variables, stdout=output, stderr=output)
    if code and not may_fail:
        sys.exit(f"{' '.join(command)} has failed: see {log}")
    for line in log.read_text().splitlines():
        if line.startswith(("memory ", "method ", "result ")):
            print(" ", line)
    return None if code else folder / "out"


def result(out: Any) -> Any:
    """Return what the job has recorded."""
    return json.loads((out / "result.json").read_text())


def losses(out: Any) -> list[float]:
    """Return the losses that the job, or the last checkpoint of another trainer, has logged."""
    if (out / "result.json").exists():
        return list(result(out)["losses"])
    (state,) = out.glob("checkpoint-*/trainer_state.json")
    return [entry["loss"] for entry in json.loads(state.read_text())["log_history"] if "loss" in entry]


def distance(out: Any, lone: Any) -> float:
    """Return the distance of two adapters, as a share of the lone one's change.

    Without a record of the first adapter, only the change of the matrices B counts, which start at 0.
    """
    found, expected = (load_file(each / "adapter_model.safetensors") for each in (out, lone))
    first = load_file(lone / "first.safetensors") if (lone / "first.safetensors").exists() else {}
    changes = [t - first.get(name, 0) for name, t in expected.items() if first or "lora_B" in name]
    return _length([found[name] - t for name, t in expected.items()]) / _length(changes)


def _length(tensors: list[torch.Tensor]) -> float:
    return float(torch.cat([t.flatten() for t in tensors]).double().square().sum().sqrt())


def drop_from_cache(model: Path) -> None:
    """Remove a model from the page cache, so that a capped process pays for the pages that it reads."""
    for path in model.glob("*.safetensors"):
        with open(path, "rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextmanager
def cgroup() -> Iterator[Path]:
    """Yield a new cgroup below that of this process, in which each job makes its own. That needs root."""
    groups = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    own = f"memory{groups['memory']}" if "memory" in groups else groups[""].lstrip("/")
    (group := Path("/sys/fs/cgroup", own, f"starling-{os.getpid()}")).mkdir()
    try:
        if "memory" not in groups:
            (group / "cgroup.subtree_control").write_text("+memory")
        yield group
    finally:
        for each in (*filter(Path.is_dir, group.iterdir()), group):
            each.rmdir()
