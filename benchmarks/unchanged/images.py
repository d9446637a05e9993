"""Reads a part of Debian's Fashion-MNIST."""

from __future__ import annotations

import gzip
from pathlib import Path

import torch
from torch.utils.data import TensorDataset

FOLDER = Path("/usr/share/datasets/fashion-mnist")


def load(part: str, rows: int) -> TensorDataset:
    """Return the first images and labels of the part train or t10k."""

    def read(name: str, header: int, size: int) -> torch.Tensor:
        with gzip.open(FOLDER / f"{part}-{name}-ubyte.gz") as file:
            return torch.frombuffer(bytearray(file.read(header + rows * size)[header:]), dtype=torch.uint8)

    return TensorDataset(read("images-idx3", 16, 784).view(-1, 1, 28, 28) / 255, read("labels-idx1", 8, 1).long())
