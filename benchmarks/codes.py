"""Measure how the codes for gradients change the result of training.

PYTHONPATH=python python3 -m benchmarks.codes

One process computes the four portions of each batch. It codes each, adds them, and codes the sum, as four peers would.
The jobs are those of benchmarks.workloads whose rows are independent, and lora, which is that of benchmarks.typical
with adapters of rank 16. Lower scores are better.
"""

from __future__ import annotations

import argparse
import itertools
from statistics import fmean
from typing import Any

import torch
from starling._summing import codes
from torch.nn.utils.clip_grad import clip_grad_norm_

from benchmarks.workloads.script import WORKLOADS
from benchmarks.workloads.task import Task

PEERS = 4


def lora() -> Task:
    from benchmarks.typical import job  # needs transformers and peft

    model, rows, held_out = job.load(0, 16)
    optimizer = torch.optim.AdamW([p for p in model.parameters() if p.requires_grad], 1e-3)

    def loss(indexes: Any) -> Any:
        return model(**job.collate([rows[i] for i in indexes])).loss

    return Task(model, [optimizer], len(rows), 8, loss, lambda: job.held_out_loss(model, held_out), steps=40, clip=1)


JOBS = {**WORKLOADS, "lora": lora}


def rounded(values: Any, bits: int) -> Any:
    return codes.decode(codes.encode(values.to(codes.type_of(bits)), bits), bits).float()


def set_gradients(task: Task, batch: Any, bits: int) -> None:
    trained = [p for p in task.model.parameters() if p.requires_grad]
    terms = []
    for rows in batch.chunk(PEERS):
        task.model.zero_grad()
        (task.loss(rows) * len(rows) / len(batch)).backward()
        used = [p for p in trained if p.grad is not None]
        blocks = [torch.nn.functional.pad(p.grad.flatten(), (0, -p.numel() % codes.BLOCK)) for p in used]
        terms.append(torch.cat(blocks))
    total = rounded(rounded(torch.cat(terms), bits).view(len(terms), -1).sum(0), bits)
    for p, values in zip(used, total.split([len(each) for each in blocks])):
        p.grad.copy_(values[: p.numel()].view(p.shape))


def score(name: str, seed: int, bits: int) -> float:
    torch.manual_seed(0)  # the data and the first weights
    task = JOBS[name]()
    torch.manual_seed(seed)
    schedulers = [task.schedule(optimizer, task.steps) for optimizer in task.optimizers]
    epochs = (torch.randperm(task.rows).unfold(0, task.batch, task.batch) for _ in itertools.count())
    for batch in itertools.islice(itertools.chain.from_iterable(epochs), task.steps):
        set_gradients(task, batch, bits)
        if task.clip:
            clip_grad_norm_(task.model.parameters(), task.clip)
        for each in task.optimizers + schedulers:
            each.step()
        task.after_step()
    task.model.eval()
    torch.manual_seed(0)
    with torch.no_grad():
        return float(task.score())


def main() -> None:
    parser = argparse.ArgumentParser(
        "python3 -m benchmarks.codes", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--jobs", nargs="+", choices=JOBS, default=list(JOBS))
    parser.add_argument("--bits", nargs="+", type=int, choices=(16, 8, 4), default=[16, 8, 4])
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3], help="default: 1 2 3")
    options = parser.parse_args()
    torch.set_num_threads(1)
    print("| job | exact |", *(f"{bits} bits |" for bits in options.bits))
    print("|---" * (2 + len(options.bits)) + "|")
    for name in (name for name in options.jobs if JOBS[name]().independent_rows):
        exact = [score(name, seed, codes.EXACT) for seed in options.seeds]
        worse = (fmean(score(name, seed, bits) for seed in options.seeds) - fmean(exact) for bits in options.bits)
        print(f"| `{name}` | {min(exact):.3f} to {max(exact):.3f} |", *(f"{each:+.4f} |" for each in worse), flush=True)


if __name__ == "__main__":
    main()
