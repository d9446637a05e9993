"""A loop in which the peers would decide differently: decides.py early | batch"""

import json
import os
import sys
import time
from pathlib import Path

import starling
import torch

case, first = sys.argv[1], "peer-1" in os.getcwd()
torch.manual_seed(0)
x, y = torch.randn(480, 32), torch.randn(480, 8)
model = torch.nn.Sequential(torch.nn.Linear(32, 8).requires_grad_(False), torch.nn.Linear(8, 8))
optimizer = starling.wrap(torch.optim.SGD(model.parameters(), 0.04), model)
plateau = torch.optim.lr_scheduler.ReduceLROnPlateau(optimizer, factor=0.5 if first else 0.1, patience=1)
loader = torch.utils.data.DataLoader(range(480), 8 if case == "batch" and first else 12, shuffle=True)
epochs = []
for phase in range(2 if case == "early" else 1):
    for epoch in starling.epochs(1, 5, loader):
        model[0].requires_grad_(epoch > 1)
        for rows in loader:
            optimizer.zero_grad()
            (model(x[rows]) - y[rows]).square().mean().backward()
            optimizer.step()
            time.sleep(0.01)
        plateau.step(1.0)
        epochs.append(int(epoch))
        if case == "early" and epoch >= (2 if first else 1):
            torch.nn.init.constant_(model[1].bias, phase + (1 if first else 7))
            break
    optimizer.mesh.close()
    if case == "early" and phase == 0:
        starling.wrap(optimizer, model)
result = {"rate": optimizer.param_groups[0]["lr"], "epochs": epochs, "bias": model[1].bias[0].item()}
Path("result.json").write_text(json.dumps({**result, "body": model[0].weight.sum().item()}))
