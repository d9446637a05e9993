"""The fine-tune of job.py under FSDP2, with one row for each process. It writes result.json.

fsdp_job.py MODEL STEPS TOKENS

The frozen weights are divided and gathered in bfloat16, as their file has them, and are cast for each product.
"""

from __future__ import annotations

import importlib
import json
import sys
import time
from functools import partial
from pathlib import Path
from typing import Any

import peft
import torch
import transformers


def product(layer: Any, inputs: Any) -> Any:
    return torch.nn.functional.linear(inputs, layer.weight.float())


def load(path: str) -> Any:
    """Return the model with adapters, divided among the processes."""
    transformers.set_seed(0)
    base = transformers.AutoModelForCausalLM.from_pretrained(path, dtype=torch.bfloat16, use_cache=False)
    base.get_input_embeddings().register_forward_hook(lambda _, __, rows: rows.float())
    for layer in base.modules():
        if isinstance(layer, torch.nn.Linear):
            vars(layer)["forward"] = partial(product, layer)
    base.gradient_checkpointing_enable({"use_reentrant": False})
    model = peft.get_peft_model(base, peft.LoraConfig(r=8, target_modules="all-linear", task_type="CAUSAL_LM"))
    devices = importlib.import_module("torch.distributed.device_mesh")  # PyTorch 1.13 has neither module
    fsdp = importlib.import_module("torch.distributed.fsdp")
    mesh = devices.init_device_mesh("cpu", (torch.distributed.get_world_size(),))
    for module in *base.model.layers, model:
        fsdp.fully_shard(module, mesh=mesh)
    # Without streams, a gather overlaps with computing only if it is asynchronous and requested early.
    model._set_unshard_async_op(True)
    for layer, following in zip(base.model.layers, base.model.layers[1:]):
        layer.set_modules_to_forward_prefetch([following])
    return model.train()


def main(path: str, steps: int, tokens: int) -> None:
    torch.distributed.init_process_group("gloo")
    model = load(path)
    optimizer = torch.optim.AdamW([p for p in model.parameters() if p.requires_grad], 5e-4)
    torch.manual_seed(torch.distributed.get_rank())
    ends = []
    for row in torch.randint(256, (steps, 1, tokens)):
        model(input_ids=row, labels=row).loss.backward()
        optimizer.step()
        optimizer.zero_grad()
        ends.append(time.monotonic())
    Path("result.json").write_text(json.dumps({"ends": ends}))
    torch.distributed.destroy_process_group()


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]))
