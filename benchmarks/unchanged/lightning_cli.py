"""Trains a CNN with Lightning's CLI: lightning_cli.py fit OPTIONS | score"""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

import torch
from huggingface_hub import upload_folder
from lightning.pytorch import LightningModule
from lightning.pytorch.cli import LightningCLI
from torch import nn
from torch.utils.data import DataLoader

from benchmarks.unchanged import images


class Classifier(LightningModule):
    def __init__(self) -> None:
        super().__init__()
        features = nn.Conv2d(1, 32, 3), nn.ReLU(), nn.Conv2d(32, 64, 3), nn.ReLU(), nn.MaxPool2d(4)
        self.layers = nn.Sequential(*features, nn.Flatten(), nn.Linear(64 * 36, 10))

    def training_step(self, batch: Any) -> torch.Tensor:
        return nn.functional.cross_entropy(self.layers(batch[0]), batch[1])

    def validation_step(self, batch: Any) -> None:
        self.log("val_loss", self.training_step(batch))

    def train_dataloader(self) -> Any:
        return DataLoader(images.load("train", 9600), 32, shuffle=True)

    def val_dataloader(self) -> Any:
        return DataLoader(images.load("t10k", 4000), 64)

    def configure_optimizers(self) -> Any:
        return torch.optim.Adam(self.parameters())


if sys.argv[1] == "score":
    model = Classifier.load_from_checkpoint(next(Path("out").rglob("*.ckpt"))).requires_grad_(False)
    print(float(model.training_step(images.load("t10k", 2000).tensors)))
else:
    LightningCLI(Classifier, seed_everything_default=0)
    upload_folder(repo_id="test/model", folder_path="out")
