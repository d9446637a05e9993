"""Trains with Lightning on the numbers in data/numbers, with relative paths: lightning_task.py DEVICES NODES"""

import json
import os
import pathlib
import sys

import accelerate
import lightning
import torch
from starling.lightning import MeshCallback


class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(1, 1)

    def training_step(self, batch):
        self.log("loss", loss := self.layer(batch).square().mean())
        return loss

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.01)


devices, nodes = map(int, sys.argv[1:])
seen = {"peer": os.environ.get("PEER_INDEX")}
if devices == nodes == 1:
    seen["accelerate"] = accelerate.PartialState(cpu=True).num_processes
numbers = torch.tensor(json.loads(pathlib.Path("data/numbers").read_text())).reshape(-1, 1)
trainer = lightning.Trainer(
    accelerator="cpu",
    devices=devices,
    num_nodes=nodes,
    max_epochs=1,
    logger=lightning.pytorch.loggers.CSVLogger("."),
    log_every_n_steps=1,
    enable_progress_bar=False,
    callbacks=[MeshCallback()],
)
trainer.fit(Model(), torch.utils.data.DataLoader(numbers))
if trainer.is_global_zero:
    pathlib.Path("seen.json").write_text(json.dumps(seen | {"ranks": trainer.world_size}))
