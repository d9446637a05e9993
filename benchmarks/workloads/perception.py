"""Workloads on images and text. The images are Fashion-MNIST (Xiao, Rasul and Vollgraf, 2017), at half their size."""

from __future__ import annotations

import gzip
from pathlib import Path
from typing import Any

import torch
from torch import nn, optim
from torch.nn import functional

from benchmarks.common.files import source_text
from benchmarks.workloads.task import HELD_OUT, Task, constant, cosine, mlp, one_cycle, stepped, supervised

IMAGES = Path("/usr/share/datasets/fashion-mnist")
COUNT = 20_000  # of the images that are read
SIDE = 14
SYMBOLS = 128


def read(name: str, header: int, size: int) -> Any:
    with gzip.open(IMAGES / f"train-{name}-ubyte.gz") as file:
        return torch.frombuffer(bytearray(file.read(header + size)), dtype=torch.uint8, offset=header)


def images() -> tuple[Any, Any]:
    pixels = read("images-idx3", 16, COUNT * 28 * 28).view(-1, 1, 28, 28)
    return pixels[..., ::2, ::2] / 255, read("labels-idx1", 8, COUNT).long()


def cnn() -> Task:
    """Convolutions with BatchNorm; Nesterov SGD, one-cycle"""

    def block(before: int, after: int) -> nn.Module:
        return nn.Sequential(nn.Conv2d(before, after, 3, 2, 1, bias=False), nn.BatchNorm2d(after), nn.ReLU())

    model = nn.Sequential(block(1, 12), block(12, 24), nn.Flatten(), nn.Linear(24 * 16, 10))
    optimizer = optim.SGD(model.parameters(), 0.1, momentum=0.9, weight_decay=5e-4, nesterov=True)
    return supervised(model, [optimizer], images(), 32, schedule=one_cycle, independent_rows=False)


class VisionTransformer(nn.Module):
    """Classifies an image from its four patches."""

    def __init__(self, width: int = 32) -> None:
        super().__init__()
        self.patches = nn.Linear(49, width)
        self.positions = nn.Parameter(0.02 * torch.randn(4, width))
        self.block = nn.TransformerEncoderLayer(width, 2, 2 * width, 0, "gelu", batch_first=True, norm_first=True)
        self.head = nn.Sequential(nn.LayerNorm(width), nn.Linear(width, 10))

    def forward(self, x: Any) -> Any:
        patches = x.view(-1, 2, 7, 2, 7).transpose(2, 3).reshape(-1, 4, 49)
        return self.head(self.block(self.patches(patches) + self.positions).mean(1))


def vit() -> Task:
    """Vision transformer; AdamW with clipping, cosine"""
    model = VisionTransformer()
    optimizer = optim.AdamW(model.parameters(), 3e-3, weight_decay=0.3)  # as in torchvision's recipe
    return supervised(model, [optimizer], images(), 16, schedule=cosine, clip=1)


def contrastive() -> Task:
    """Encoder with in-batch negatives; Adam, cosine"""
    x = images()[0].flatten(1)
    model = mlp(SIDE * SIDE, 64, 32)
    rows = COUNT - HELD_OUT

    def loss(indexes: Any) -> Any:
        views = functional.dropout(x[indexes].repeat(2, 1), 0.5)
        left, right = functional.normalize(model(views)).chunk(2)
        return functional.cross_entropy(left @ right.T / 0.1, torch.arange(len(left)))

    def score() -> Any:
        return torch.stack([loss(batch) for batch in torch.arange(rows, COUNT).view(-1, 200)]).mean()

    optimizer = optim.Adam(model.parameters(), 3e-3)
    return Task(model, [optimizer], rows, 32, loss, score, schedule=cosine, independent_rows=False)


def autoencoder() -> Task:
    """Autoencoder; RMSprop, constant"""
    x = images()[0].flatten(1)
    model = nn.Sequential(mlp(SIDE * SIDE, 48, 12), mlp(12, 48, SIDE * SIDE), nn.Sigmoid())
    optimizer = optim.RMSprop(model.parameters(), 1e-3, alpha=0.9)  # the defaults of Keras
    return supervised(model, [optimizer], (x, x), 16, schedule=constant)


class Recurrent(nn.Module):
    """Predicts each next byte of a text."""

    def __init__(self) -> None:
        super().__init__()
        self.symbols = nn.Embedding(SYMBOLS, 16)
        cell: Any = nn.LSTM  # the oldest supported PyTorch has no annotations for it
        self.cell = cell(16, 32, batch_first=True)
        self.head = nn.Linear(32, SYMBOLS)

    def forward(self, x: Any) -> Any:
        return self.head(self.cell(self.symbols(x))[0]).transpose(1, 2)


def lstm() -> Task:
    """LSTM on Go source; clipped SGD, stepped"""
    rows = torch.tensor(list(source_text())).clamp(max=SYMBOLS - 1).unfold(0, 13, 12)
    rows = rows[torch.randperm(len(rows))]
    model = Recurrent()
    optimizer = optim.SGD(model.parameters(), 20)  # rate and clipping of PyTorch's example for language models
    return supervised(model, [optimizer], (rows[:, :-1], rows[:, 1:]), 16, schedule=stepped, clip=0.25)
