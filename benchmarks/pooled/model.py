"""A model whose layers take the time of a large one, and have its activations and its adapter."""

from __future__ import annotations

import threading
import time
from typing import Any

import peft
import torch
import transformers
from torch import nn
from transformers.modeling_layers import GradientCheckpointingLayer

from .plan import LAYERS, TOKEN_BYTES, TOKEN_SECONDS, TRAINED, WIDTH

VOCABULARY = 16
RANK = 16
POSITIONS = TOKEN_BYTES / (4 * WIDTH)  # in float32, for each real token
_thread = threading.local()


def _begin() -> None:
    _thread.began = time.thread_time()


def _pause(seconds: float) -> None:
    """Sleep like a process that waits for its GPU. What the processor has computed for the layer is a part of that."""
    time.sleep(max(seconds - (time.thread_time() - _thread.began), 0))
    _begin()


class Tiled(torch.autograd.Function):
    """Adds the first row of a matrix, and gives all its rows the gradient of that."""

    @staticmethod
    def forward(ctx: Any, x: Any, rows: Any) -> Any:  # type: ignore[override]
        ctx.rows = len(rows)
        return x + rows[0]

    @staticmethod
    def backward(ctx: Any, dy: Any) -> Any:  # type: ignore[override]
        return dy, dy.sum((0, 1)).repeat(ctx.rows, 1)


class Layer(GradientCheckpointingLayer):
    """It computes little, because four busy layers would exceed their pace on two cores."""

    def __init__(self) -> None:
        super().__init__()
        self.matrix = nn.Linear(WIDTH, WIDTH, bias=False)

    def forward(self, x: Any) -> Any:
        _begin()
        seconds = x.numel() / WIDTH / POSITIONS * TOKEN_SECONDS
        mean = x.mean(1, keepdim=True)
        if mean.requires_grad:
            mean.register_hook(lambda _: _pause(seconds))
        change = Tiled.apply(self.matrix(mean), self.rest)
        _pause(seconds)
        return x + change.tanh()


class Config(transformers.PreTrainedConfig):
    model_type = "paced"


class Model(transformers.PreTrainedModel):
    config_class = Config
    supports_gradient_checkpointing = True

    def __init__(self, config: Config) -> None:
        super().__init__(config)
        self.embed_tokens = nn.Embedding(VOCABULARY, WIDTH)
        self.layers = nn.ModuleList(Layer() for _ in range(LAYERS))
        self.head = nn.Linear(WIDTH, VOCABULARY)
        self.post_init()  # type: ignore[no-untyped-call]

    def forward(self, input_ids: Any, labels: Any) -> dict[str, Any]:
        x = self.embed_tokens(input_ids)
        for layer in self.layers:
            x = layer(x)
        return {"loss": nn.functional.cross_entropy(self.head(x.mean(1)), labels)}


def adapted(model: Model) -> Any:
    """Add LoRA, and the rest of the trained weights that a real layer has."""
    torch.manual_seed(0)
    wrapped = peft.get_peft_model(model, peft.LoraConfig(r=RANK, target_modules=["matrix"]))
    for layer in model.layers:
        layer.rest = nn.Parameter(torch.randn(TRAINED // WIDTH - 2 * RANK, WIDTH) / 100)
    return wrapped


def rows(count: int, tokens: int) -> list[dict[str, Any]]:
    ids = torch.randint(VOCABULARY, (count, round(tokens * POSITIONS)), generator=torch.Generator().manual_seed(0))
    return [{"input_ids": row, "labels": row[0]} for row in ids]
