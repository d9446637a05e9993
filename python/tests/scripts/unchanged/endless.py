"""A loop with accelerate whose length no range shows. Its result.json is like that of calls.py."""

import json
import os
import time

import torch
from accelerate import Accelerator
from torch import nn
from torch.utils.data import DataLoader, TensorDataset


def pace(layer, inputs):
    if layer is model[0]:
        result["rows"] += len(inputs[0])
        time.sleep(0.002 * len(inputs[0]) * ("STARLING_SOCKET" in os.environ))


torch.manual_seed(0)
result = {"losses": [], "rows": 0}
accelerator = Accelerator(cpu=True)
model = nn.Sequential(nn.Linear(8, 16), nn.Tanh(), nn.Linear(16, 5))
loader = DataLoader(TensorDataset(torch.randn(60, 8), torch.randint(5, (60,))), 12, shuffle=True)
model, optimizer, loader = accelerator.prepare(model, torch.optim.SGD(model.parameters(), 0.1), loader)
nn.modules.module.register_module_forward_pre_hook(pace)
while len(result["losses"]) < 60:
    for x, y in loader:
        loss = nn.functional.cross_entropy(model(x + torch.randn_like(x)), y)
        accelerator.backward(loss)
        optimizer.step()
        optimizer.zero_grad()
        result["losses"].append(loss.item())
accelerator.end_training()
result["weights"] = torch.cat([p.detach().flatten() for p in model.parameters()]).tolist()
with open("result.json", "w") as file:
    json.dump(result, file)
