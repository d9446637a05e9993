"""Trainers that skip steps train every sample of one epoch between them."""

import time

import lightning
import pytest
import torch
import transformers
from forked import together
from starling import huggingface
from starling.lightning import MeshCallback

ROWS = [{"row": i} for i in range(800)]


class Noisy(lightning.LightningModule):
    def __init__(self, peer):
        super().__init__()
        self.weights = torch.nn.Parameter(torch.randn(1024))
        self.peer, self.seen = peer, []

    def forward(self, row):
        self.seen += row.tolist()
        time.sleep(0.005 * (1 + self.peer))
        return {"loss": 1 + 1e-4 * self.weights @ torch.randn(1024)}

    def training_step(self, batch):
        return self(**batch)

    def configure_optimizers(self):
        return torch.optim.AdamW(self.parameters())


def with_trainer(peer):
    model = Noisy(peer)
    args = transformers.TrainingArguments("out", per_device_train_batch_size=4, num_train_epochs=1, save_strategy="no")
    transformers.Trainer(model, args, train_dataset=ROWS, callbacks=[huggingface.MeshCallback()]).train()
    return model.seen


def with_lightning(peer):
    model = Noisy(peer)
    trainer = lightning.Trainer(max_epochs=1, callbacks=[MeshCallback()], logger=False, enable_checkpointing=False)
    trainer.fit(model, torch.utils.data.DataLoader(ROWS, 4, shuffle=True))
    return model.seen


@pytest.mark.parametrize("script", [with_trainer, pytest.param(with_lightning, marks=pytest.mark.long)])
def test_every_sample_is_trained(tmp_path, script):
    fast, slow = together(tmp_path, script)
    assert len({*fast, *slow}) == len(ROWS) > len(fast)
