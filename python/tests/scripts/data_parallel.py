"""Adds 3 to a model in DataParallel. It also runs with the released package."""

import starling
import torch
from output import show

model = torch.nn.DataParallel(torch.nn.Linear(2, 2))
model.module.bias.data.zero_()
with starling.session(model) as mesh:
    for _ in range(3):
        model.module.bias.data += 1
        mesh.step()
show("ends", model.module.bias[0].item())
