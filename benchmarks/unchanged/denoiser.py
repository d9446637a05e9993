"""Trains a U-Net of diffusers with accelerate, and saves its moving average: denoiser.py EPOCHS | score"""

from __future__ import annotations

import sys
from typing import Any

import torch
from accelerate import Accelerator
from diffusers import DDPMPipeline, DDPMScheduler, EMAModel, UNet2DModel, get_scheduler
from huggingface_hub import upload_folder
from torch.utils.data import DataLoader

from benchmarks.unchanged import images

NOISE = DDPMScheduler()


def loss_of(model: Any, clean: torch.Tensor) -> torch.Tensor:
    noise = torch.randn_like(clean)
    times = torch.randint(1000, (len(clean),))
    return torch.nn.functional.mse_loss(model(NOISE.add_noise(clean, noise, times), times).sample, noise)


def train(epochs: int) -> None:
    accelerator = Accelerator(log_with="wandb")
    accelerator.init_trackers("denoiser")
    blocks = {"down_block_types": ("DownBlock2D",) * 2, "up_block_types": ("UpBlock2D",) * 2}
    model = UNet2DModel(28, 1, 1, block_out_channels=(16, 32), layers_per_block=1, norm_num_groups=8, **blocks)
    average = EMAModel(model.parameters())
    optimizer = torch.optim.AdamW(model.parameters())
    loader = DataLoader(images.load("train", 1600), 64, shuffle=True)
    schedule = get_scheduler("cosine", optimizer, num_warmup_steps=10, num_training_steps=epochs * len(loader))
    model, optimizer, loader, schedule = accelerator.prepare(model, optimizer, loader, schedule)
    global_step = 0
    for _ in range(epochs):
        for clean, _label in loader:
            with accelerator.accumulate(model):
                loss = loss_of(model, clean)
                accelerator.backward(loss)
                optimizer.step()
                schedule.step()
                optimizer.zero_grad()
            if accelerator.sync_gradients:
                average.step(model.parameters())
                global_step += 1
                if global_step % 80 == 0:
                    accelerator.save_state(f"out/checkpoint-{global_step}")
            accelerator.log({"loss": loss.item()}, step=global_step)
    average.copy_to(model.parameters())
    DDPMPipeline(model, NOISE).save_pretrained("out")
    upload_folder(repo_id="test/model", folder_path="out")
    accelerator.end_training()


torch.manual_seed(0)
if sys.argv[1] == "score":
    unet = DDPMPipeline.from_pretrained("out").unet.requires_grad_(False)
    print(float(loss_of(unet, images.load("t10k", 512).tensors[0])))
else:
    train(int(sys.argv[1]))
