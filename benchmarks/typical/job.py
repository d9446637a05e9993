"""The training script of the benchmark. Its argument is a plan.Job in JSON, and it writes result.json."""

from __future__ import annotations

import json
import os
import resource
import sys
import time
from functools import partial
from pathlib import Path
from typing import Any

import peft
import torch
import transformers
from starling.huggingface import MeshCallback
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks
from torch.nn.utils.rnn import pad_sequence

from benchmarks.common import finetune
from benchmarks.typical.plan import MICRO_BATCHES, ROWS, STARLING, Job

# Short rows leave the cores to the exchange. The lengths vary as those of real examples do.
MEDIAN_TOKENS, SPREAD, MAX_TOKENS = 8, 0.4, 24
HELD_OUT = 200  # rows


def collate(rows: list[Any]) -> dict[str, Any]:
    ids = pad_sequence(rows, batch_first=True)
    mask = pad_sequence([torch.ones_like(row) for row in rows], batch_first=True)
    return {"input_ids": ids, "attention_mask": mask, "labels": ids.masked_fill(mask == 0, -100)}


def load(seed: int, rank: int) -> tuple[Any, list[Any], list[Any]]:
    """Return distilgpt2 with adapters, and rows of Go source to train on and to hold out."""
    model, tokens = finetune.load()
    torch.manual_seed(0)
    windows = tokens.unfold(0, MAX_TOKENS, MAX_TOKENS)
    lengths = (MEDIAN_TOKENS * torch.empty(len(windows)).log_normal_(0, SPREAD)).round().clamp(min=3)
    rows = [windows[i, : int(lengths[i])] for i in torch.randperm(len(windows))]
    torch.manual_seed(seed)
    adapters = peft.LoraConfig(r=rank, lora_alpha=rank, target_modules="all-linear", fan_in_fan_out=True)
    return peft.get_peft_model(model, adapters), rows[HELD_OUT:], rows[:HELD_OUT]


def held_out_loss(model: Any, rows: list[Any]) -> float:
    with torch.no_grad():
        return float(model.eval()(**collate([row[:MEDIAN_TOKENS] for row in rows])).loss)


class Pacer:
    """Stretches each call of a model. Its gradients become ready evenly over the last two thirds of that time."""

    def __init__(self, model: Any, rows: list[Any], job: Job) -> None:
        self._job = job
        widths = [max(map(len, rows[i : i + ROWS])) for i in range(0, len(rows), ROWS)]
        self._usual = ROWS * sum(widths) / len(widths)
        self.starts: list[float] = []
        self.sizes: list[float] = []  # in average micro-batches
        self._layers = [layer for name, layer in model.named_modules() if name.endswith("lora_A.default")]
        model.get_input_embeddings().register_forward_pre_hook(self._begin)
        for i, layer in enumerate(self._layers if job.speed else ()):
            layer.weight.register_hook(partial(self._wait, 1 - 2 / 3 * i / len(self._layers)))

    def _begin(self, layer: Any, inputs: Any) -> None:
        if layer.training:
            self.starts.append(time.monotonic())
            self.sizes.append(inputs[0].numel() / self._usual)

    def _wait(self, share: float, _: Any) -> None:
        due = self.starts[-1] + share * self._job.seconds(self.sizes[-1]) / self._job.speed
        time.sleep(max(due - time.monotonic(), 0))


class Compression(transformers.TrainerCallback):
    """Makes DDP send float16."""

    def __init__(self, trainer: Any) -> None:
        self._trainer = trainer

    def on_train_begin(self, *_: Any, **__: Any) -> None:
        self._trainer.model_wrapped.register_comm_hook(None, default_hooks.fp16_compress_hook)


class Usage(transformers.TrainerCallback):
    """Records when each step ends, and the processor time of this process and of its parent."""

    def __init__(self) -> None:
        self.ends: list[float] = []
        self.seconds: list[tuple[float, float]] = []

    def on_step_end(self, *_: Any, **__: Any) -> None:
        self.ends.append(time.monotonic())
        user, system = Path(f"/proc/{os.getppid()}/stat").read_text().rpartition(")")[2].split()[11:13]
        self.seconds.append((time.process_time(), (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")))

    def per_step(self) -> list[float]:
        return [(last - first) / (len(self.seconds) - 1) for first, last in zip(self.seconds[0], self.seconds[-1])]


def arguments_of(job: Job) -> Any:
    rows = 1 if job.system == "ddp" else ROWS
    return transformers.TrainingArguments(
        "out",
        seed=job.seed,
        max_steps=job.steps,
        warmup_steps=job.steps // 10,
        learning_rate=2e-4,
        per_device_train_batch_size=rows,
        gradient_accumulation_steps=MICRO_BATCHES * ROWS // rows // int(os.environ.get("WORLD_SIZE", "1")),
        remove_unused_columns=False,
        ddp_find_unused_parameters=False,
        save_strategy="no",
        report_to=[],
        disable_tqdm=True,
        use_cpu=True,
    )


def main(job: Job) -> None:
    model, rows, held_out = load(job.seed, job.rank)
    pacer, usage = Pacer(model, rows, job), Usage()
    trainer = transformers.Trainer(model, arguments_of(job), collate, rows, callbacks=[usage])
    if job.system in STARLING:
        trainer.add_callback(MeshCallback(share_rows=None if job.system == "starling" else False))
    elif job.system != "alone":
        trainer.add_callback(Compression(trainer))
    trainer.train()
    result = {
        "began": pacer.starts[0],
        "ended": time.monotonic(),
        "steps": usage.ends,
        "sizes": pacer.sizes,
        "processor": usage.per_step(),
        "memory": 1024 * resource.getrusage(resource.RUSAGE_SELF).ru_maxrss,
        "loss": held_out_loss(model, held_out),
    }
    Path("result.json").write_text(json.dumps(result))


if __name__ == "__main__":
    main(Job(*json.loads(sys.argv[1])))
