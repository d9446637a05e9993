"""Unfreezes two layers in stages: unfreezes.py POLICIES [close] [wrap]"""

import json
import sys

import starling
import torch
from linear import step
from output import show
from torch import nn

policies, actions = json.loads(sys.argv[1]), sys.argv[2:]
model = nn.Sequential(nn.Sequential(nn.Linear(4, 4), nn.Linear(4, 4)), nn.Linear(4, 1))
optimizer = torch.optim.SGD(model.parameters(), 0.01)
model[0].requires_grad_(False)
starling.wrap(optimizer, model, policies=policies)
for layer in reversed(model[0]):
    step(model, optimizer)
    if "close" in actions:
        optimizer.mesh.close()
    layer.requires_grad_()
    if "wrap" in actions:
        starling.wrap(optimizer, model, policies=policies)
step(model, optimizer)
show("ends", model[0][0].weight.tolist())
