"""Trains on the software device, with a real agent: on_gpu.py CASE [ARGUMENT...]"""

import os
import pathlib
import sys
import time
from collections import Counter
from types import SimpleNamespace

import device
import starling
import torch
from output import show
from torch import nn


def meet(mesh, file="met"):
    """Take steps until both peers have called this and have mixed a few times since."""
    mixes = 0
    while not all(os.path.exists(f"../{name}/{file}") for name in "ab"):
        mixes += mesh.step() and mesh.data.of == 2
        if mixes > 3:
            pathlib.Path(file).touch()
        time.sleep(0.01)


def paced(seconds):
    """Each step keeps the device busy, but the host not. The script never waits."""
    model = nn.Sequential(*(nn.Linear(32, 32) for _ in range(4))).to("gpu")
    mesh, waits = starling.session(model), Counter()
    saves = []  # a checkpoint copies each tensor by itself
    mesh.state.add(witness=SimpleNamespace(state_dict=lambda: saves.append(True) or {}))
    meet(mesh)
    for _ in range(40):
        saves.clear()
        time.sleep(max(0, device.stream.idle_at - time.monotonic() - 2 * float(seconds)))  # a queue is finite
        device.queue(float(seconds))
        model[0].bias.data.add_(float(seconds) / 100)
        with device.counted() as counted:
            changed = mesh.step(model[0].bias.data[0])
        if not saves:
            waits[f"{changed} {len(counted)}"] += 1
    show("waits", waits)
    show("last", mesh.steps)
    meet(mesh, "measured")  # when a neighbour finishes, the agent reads the whole model


def moved(sign):
    """Adds to a weight in the last step, and moves the model to the host for saving."""
    torch.manual_seed(0)
    model = nn.Sequential(nn.Linear(8, 8), nn.BatchNorm1d(8)).to("gpu")
    with starling.session(model) as mesh:
        meet(mesh)
        model[1].bias.data.add_(int(sign))
        mesh.step()
        model.cpu()
    show("bias", model[1].bias[0].item())


def metal():
    """Has a 16-bit tensor of odd size before another one."""
    model = nn.ModuleList([nn.Linear(64, 3), nn.Linear(64, 64)]).bfloat16().to("gpu")
    with device.metal(), starling.session(model) as mesh:
        show("bias", model[1].bias[0].item())
        for _ in range(20):
            model[1].bias.data.fill_(5)
            mesh.step()


class Average:
    """Creates its tensors in the first update, and only assigns those that it loads, like the EMAModel of diffusers."""

    def __init__(self):
        self.state = {"updates": torch.zeros(())}

    def update(self, model):
        self.state["updates"] += 1
        for name, p in model.named_parameters():
            self.state.setdefault(name, p.detach().clone()).lerp_(p.detach(), 0.1)

    def state_dict(self):
        return self.state

    def load_state_dict(self, state):
        self.state = state


def restored(ending):
    """Takes three steps with a learning rate on the device, an average and a scheduler."""
    torch.manual_seed(5)
    model, rate, average = nn.Linear(64, 64).to("gpu"), torch.tensor(0.5).to("gpu"), Average()
    optimizer = starling.wrap(torch.optim.Adam(model.parameters(), rate, foreach=False), model)
    scheduler = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.5)
    optimizer.mesh.state.add(average=average, scheduler=scheduler)
    places = {name: t.device.type for name, t in average.state.items()}
    show("start", [optimizer.mesh.steps, optimizer.param_groups[0]["lr"] is rate, rate.item(), places])
    show("weight", model.weight[0, 0].item())
    for _ in range(3):
        model(torch.ones(2, 64, device="gpu")).sum().backward()
        scheduler.step()
        average.update(model)
        optimizer.step()
    show("trained", model.weight[0, 0].item())
    if ending == "raises":
        raise torch.OutOfMemoryError


globals()[sys.argv[1]](*sys.argv[2:])
