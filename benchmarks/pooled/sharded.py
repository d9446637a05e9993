"""One rank of the same job under FSDP2: sharded.py STEPS TOKENS. Its frozen weights have their real size."""

from __future__ import annotations

import json
import sys
import time
from pathlib import Path
from typing import Any

import torch
from torch import distributed, nn
from torch.distributed import fsdp

from . import model as paced
from .plan import LAYER_BYTES, MICRO_BATCHES

_FSDP: Any = fsdp  # the stubs of old versions lack fully_shard


def main(steps: int, tokens: int) -> None:
    distributed.init_process_group("gloo")
    base = paced.Model(paced.Config())
    base.gradient_checkpointing_enable({"use_reentrant": False})
    model = paced.adapted(base).train()
    model.enable_input_require_grads()
    for layer in base.layers:
        layer.ballast = nn.Parameter(torch.zeros(int(LAYER_BYTES / 4) - paced.WIDTH**2), requires_grad=False)
        _FSDP.fully_shard(layer)
    _FSDP.fully_shard(model)
    optimizer = torch.optim.AdamW([p for p in model.parameters() if p.requires_grad])
    ends = [time.monotonic()]
    for row in paced.rows(MICRO_BATCHES * steps, tokens)[distributed.get_rank() :: MICRO_BATCHES]:
        model(**{name: t[None] for name, t in row.items()})["loss"].backward()
        optimizer.step()
        optimizer.zero_grad()
        ends.append(time.monotonic())
    Path(f"rank-{distributed.get_rank()}.json").write_text(json.dumps(ends))
    distributed.destroy_process_group()


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
