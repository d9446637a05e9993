"""The models, data and optimizers of the benchmark."""

from __future__ import annotations

import math
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import mnist
import torch
from torch import nn
from torch.nn.functional import cross_entropy

from benchmarks.common.files import source_text

CONTEXT, WIDTH, SYMBOLS = 32, 48, 128  # of the transformer
WARM_UP = 0.05  # of the steps


class Task(NamedTuple):
    """A model with its initial parameters, which depend only on the seed."""

    model: Any
    optimizer: Any
    rows: int  # of training data
    batch: int  # rows in one peer's step
    loss: Callable[[Any], Any]  # of the rows with some indices
    held_out_loss: Callable[[], float]
    decay: Callable[[float], float]  # of the learning rate, by the fraction of the steps after the warm-up

    def schedule(self, step: int, steps: int) -> float:
        """Return the factor on the peak learning rate."""
        warm_up = math.ceil(WARM_UP * steps)
        return (step + 1) / warm_up if step < warm_up else self.decay((step - warm_up) / (steps - warm_up))


def cosine(done: float) -> float:
    return (1 + math.cos(math.pi * done)) / 2


class Transformer(nn.Module):
    """Predicts the next byte of ASCII text with two blocks."""

    def __init__(self) -> None:
        super().__init__()
        self.symbols = nn.Embedding(SYMBOLS, WIDTH)
        self.positions = nn.Parameter(torch.randn(CONTEXT, WIDTH))
        self.blocks = nn.ModuleList(
            nn.TransformerEncoderLayer(WIDTH, 3, 4 * WIDTH, dropout=0, batch_first=True, norm_first=True)
            for _ in range(2)
        )
        self.head = nn.Sequential(nn.LayerNorm(WIDTH), nn.Linear(WIDTH, SYMBOLS))
        self.future = torch.full((CONTEXT, CONTEXT), -math.inf).triu(1)

    def forward(self, rows: torch.Tensor) -> Any:
        """Return the loss on rows of CONTEXT + 1 bytes."""
        x = self.symbols(rows[:, :-1]) + self.positions
        for block in self.blocks:
            x = block(x, self.future)
        return cross_entropy(self.head(x).flatten(0, 1), rows[:, 1:].flatten())


def transformer(seed: int) -> Task:
    """Go source, 64 bytes a step: AdamW and a cosine schedule."""
    text = torch.tensor(list(source_text())).clamp(max=SYMBOLS - 1)
    rows = text.unfold(0, CONTEXT + 1, CONTEXT + 1)
    held_out = torch.arange(len(rows)) % 10 == 0
    train, test = rows[~held_out], rows[held_out]
    torch.manual_seed(seed)
    model = Transformer()
    optimizer = torch.optim.AdamW(model.parameters())
    return Task(model, optimizer, len(train), 2, lambda i: model(train[i]), lambda: float(model(test)), cosine)


def cnn(seed: int, folder: Path) -> Task:
    """Fashion-MNIST, 16 images a step: SGD with momentum and a cosine schedule."""
    images, labels = mnist.read(folder, "train").tensors
    test_images, test_labels = mnist.read(folder, "t10k").tensors
    torch.manual_seed(seed)
    model = mnist.network()

    def loss(indices: Any) -> Any:
        return cross_entropy(model(images[indices]), labels[indices])

    def held_out_loss() -> float:
        return float(cross_entropy(model.eval()(test_images), test_labels))

    optimizer = torch.optim.SGD(model.parameters(), lr=1, momentum=0.9)
    return Task(model, optimizer, len(images), 16, loss, held_out_loss, cosine)


def pretrained(method: str, seed: int) -> Task:
    """A fine-tune of distilgpt2, 32 tokens a step: AdamW and a linear schedule."""
    from benchmarks.common import finetune  # needs transformers and peft

    task = finetune.Task(method, seed)

    def loss(indices: Any) -> Any:
        return task.model(task.train[indices], labels=task.train[indices]).loss

    return Task(task.model, task.optimizer(), len(task.train), 1, loss, task.held_out_loss, lambda done: 1 - done)


def load(name: str, seed: int, images: Path) -> Task:
    """Return a task of plan.TASKS."""
    if name == "cnn":
        return cnn(seed, images)
    return transformer(seed) if name == "transformer" else pretrained(name, seed)
