"""The training script of the benchmark. Its arguments are a job, a seed, the seconds of a micro-batch and a fate.

It writes result.json. With the fate killed, it kills its agent and itself half-way. Under torchrun it trains with
DDP on the same total batch, and the seconds are a list with one entry for each rank.
"""

from __future__ import annotations

import json
import os
import signal
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import torch
import transformers
from starling.huggingface import MeshCallback

from benchmarks.batches.plan import IMAGES, JOBS, MODEL
from benchmarks.speedup import tasks


class ByIndex(torch.nn.Module):
    """Gives a task of the speed-up benchmark the interface of a Trainer's model."""

    def __init__(self, task: tasks.Task) -> None:
        super().__init__()
        self.model, self._loss = task.model, task.loss

    def forward(self, index: torch.Tensor) -> dict[str, Any]:
        return {"loss": self._loss(index)}


def prepare(name: str, seed: int) -> tuple[Any, Callable[[], float]]:
    """Return the Trainer of a job, and a function that computes its held-out loss."""
    job = JOBS[name]
    options: dict[str, Any] = {
        "max_steps": job.steps,
        "warmup_steps": job.steps // 10,
        "learning_rate": job.lr,
        "lr_scheduler_type": "cosine",
        "gradient_accumulation_steps": job.micro_batches // int(os.environ.get("WORLD_SIZE", "1")),
        "per_device_train_batch_size": job.rows,
        "seed": seed,
        "save_strategy": "no",
        "report_to": [],
        "disable_tqdm": True,
        "use_cpu": True,
    }
    if job.task == "lora":
        return with_trl(options, seed, job.rank)
    task = tasks.load(job.task, seed, IMAGES)
    task.optimizer.param_groups[0]["lr"] = job.lr
    rows = [{"index": i} for i in range(task.rows)]
    arguments = transformers.TrainingArguments("out", **options)
    trainer = transformers.Trainer(ByIndex(task), arguments, train_dataset=rows, optimizers=(task.optimizer, None))
    return trainer, task.held_out_loss


def with_trl(options: dict[str, Any], seed: int, rank: int) -> tuple[Any, Callable[[], float]]:
    import datasets
    import trl

    from benchmarks.common.finetune import Task

    task = Task("lora", seed, MODEL, rank)
    rows = datasets.Dataset.from_dict({"input_ids": task.train.tolist()})
    arguments = trl.SFTConfig("out", bf16=False, gradient_checkpointing=False, loss_type="nll", **options)
    return trl.SFTTrainer(task.model, arguments, train_dataset=rows), task.held_out_loss


def main(name: str, seed: str, pace: str, fate: str) -> None:
    trainer, held_out_loss = prepare(name, int(seed))
    train = trainer.training_step
    starts: list[float] = []
    computed: list[float] = []
    rank = trainer.args.process_index
    paces = [float(each) for each in pace.split(",")]

    def paced(*args: Any, **options: Any) -> Any:
        if fate == "killed" and trainer.state.global_step >= trainer.state.max_steps / 2:
            os.kill(os.getppid(), signal.SIGKILL)
            os.kill(os.getpid(), signal.SIGKILL)
        starts.append(time.monotonic())
        loss = train(*args, **options)
        computed.append(time.monotonic() - starts[-1])
        time.sleep(max(0.0, paces[rank] - computed[-1]))
        return loss

    trainer.training_step = paced
    if "STARLING_SOCKET" in os.environ:
        trainer.add_callback(MeshCallback())
    trainer.train()
    result = {"began": starts[0], "ended": time.monotonic(), "micro_batches": len(starts), "computed": sum(computed)}
    if rank > 0:
        return
    with torch.no_grad():
        Path("result.json").write_text(json.dumps({**result, "loss": held_out_loss()}))


if __name__ == "__main__":
    main(*sys.argv[1:])
