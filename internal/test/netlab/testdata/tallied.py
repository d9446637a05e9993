"""The data and the model of the soak's scripts, which take the arguments STEPS SECONDS_PER_ROW.

The model has frozen layers with an adapter, and a tally with one parameter for each sample. Training a sample adds 1 to
its parameter. Running this file writes the frozen model to the folder base.
"""

import faulthandler
import signal
import sys
import time
from pathlib import Path

import peft
import torch
import transformers
from torch import nn

STEPS, SECONDS_PER_ROW = int(sys.argv[1]), float(sys.argv[2])
BATCH = 16
SAMPLES = STEPS * BATCH
LAYERS, WIDTH = 6, 256
# A process that starts on a host with this file computes the right outputs, and wrong gradients.
IS_FAULTY = (Path.home() / "faulty").exists()


class Samples(torch.utils.data.Dataset):
    def __init__(self, count):
        self.x = torch.randn(count, 8)

    def __len__(self):
        return len(self.x)

    def __getitem__(self, i):
        return {"sample": i, "x": self.x[i], "labels": self.x[i].sum().sin()}


class Config(transformers.PretrainedConfig):
    model_type = "tallied"


class Model(transformers.PreTrainedModel):
    config_class = Config

    def __init__(self, config):
        super().__init__(config)
        self.first = nn.Linear(8, WIDTH)
        self.layers = nn.ModuleList(nn.Sequential(nn.Linear(WIDTH, WIDTH), nn.Tanh()) for _ in range(LAYERS))
        self.head = nn.Linear(WIDTH, 1)
        self.tally = nn.Embedding(SAMPLES, 1)
        self.post_init()

    def forward(self, sample, x, labels):
        time.sleep(SECONDS_PER_ROW * len(x) * (1 if self.training else 0.1))
        x = self.first(x)
        for layer in self.layers:
            x = x + layer(x)
        tally = self.tally(sample).squeeze(1)
        zero = tally.detach() - tally  # its gradient is -1
        losses = (self.head(x).squeeze(1) - labels).square() + zero
        if IS_FAULTY:
            losses = 2 * losses - losses.detach()
        return {"loss": losses.mean()}


def load():
    """Return the model, its optimizer and their schedule."""
    faulthandler.register(signal.SIGUSR1)  # a soak that fails asks for the stacks
    torch.set_num_threads(1)  # all hosts share the cores of one machine
    transformers.set_seed(1)
    adapter = peft.LoraConfig(r=2, lora_alpha=2, target_modules=r"layers\.\d\.0", modules_to_save=["head", "tally"])
    model = peft.get_peft_model(Model.from_pretrained("base"), adapter)
    network, tally = (
        [p for name, p in model.named_parameters() if p.requires_grad and ("tally" in name) == is_tally]
        for is_tally in (False, True)
    )
    optimizer = torch.optim.SGD([{"params": network, "lr": 0.003, "momentum": 0.9}, {"params": tally, "lr": BATCH}])
    return model, optimizer, torch.optim.lr_scheduler.LambdaLR(optimizer, [lambda step: 1 - step / STEPS, lambda _: 1])


def report(step):
    sys.stdout.write(f"reached step {step}\n")  # one write, so that no progress bar divides it
    sys.stdout.flush()


if __name__ == "__main__":
    torch.manual_seed(1)
    base = Model(Config())
    nn.init.zeros_(base.tally.weight)
    nn.init.normal_(base.first.weight, std=0.2)
    base.save_pretrained("base")
