"""Trains a U-Net of diffusers in a loop with accelerate: with_diffusers.py STEPS | score"""

from __future__ import annotations

import os
import sys
from typing import Any

import torch
from accelerate import Accelerator, DataLoaderConfiguration
from diffusers import DDPMScheduler, EMAModel, UNet2DModel, get_scheduler
from torch.utils.data import DataLoader

from benchmarks.unchanged import images

NOISE = DDPMScheduler()


def loss_of(model: Any, clean: torch.Tensor) -> torch.Tensor:
    noise = torch.randn_like(clean)
    times = torch.randint(1000, (len(clean),))
    return torch.nn.functional.mse_loss(model(NOISE.add_noise(clean, noise, times), times).sample, noise)


def train(steps: int) -> None:
    accelerator = Accelerator(dataloader_config=DataLoaderConfiguration(split_batches="RANK" in os.environ))
    blocks = {"down_block_types": ("DownBlock2D",) * 2, "up_block_types": ("UpBlock2D",) * 2}
    model = UNet2DModel(28, 1, 1, block_out_channels=(16, 32), layers_per_block=1, norm_num_groups=8, **blocks)
    average = EMAModel(model.parameters())
    optimizer = torch.optim.AdamW(model.parameters(), 2e-3)
    loader = DataLoader(images.load("train", 1000), 48, shuffle=True)
    schedule = get_scheduler("cosine", optimizer, num_warmup_steps=10, num_training_steps=steps)
    model, optimizer, loader, schedule = accelerator.prepare(model, optimizer, loader, schedule)
    step = 0
    while step < steps:
        for clean, _ in loader:
            accelerator.backward(loss_of(model, clean))
            accelerator.clip_grad_norm_(model.parameters(), 1.0)
            optimizer.step()
            schedule.step()
            optimizer.zero_grad()
            average.step(model.parameters())
            if (step := step + 1) == steps:
                break
    average.copy_to(model.parameters())
    if accelerator.is_main_process:
        accelerator.unwrap_model(model).save_pretrained("out")


torch.manual_seed(0)
if sys.argv[1:] == ["score"]:
    with torch.no_grad():
        print(float(loss_of(UNet2DModel.from_pretrained("out"), images.load("t10k", 512).tensors[0])))
else:
    train(int(sys.argv[1]))
