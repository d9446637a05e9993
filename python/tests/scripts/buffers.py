"""Trains a model with buffers of many kinds and no seed, until it is stopped: buffers.py PARAMETERS"""

import json
import sys
import time

import starling
import torch
from torch import nn
from torch.nn.utils import prune


class Model(nn.Module):
    def __init__(self):
        super().__init__()
        self.layer = prune.random_unstructured(nn.Linear(16, 16), "weight", 0.5)
        self.teacher = nn.Parameter(torch.zeros(4), requires_grad=False)
        self.register_buffer("order", torch.randperm(16))
        self.register_buffer("signs", torch.rand(16) < 0.5)
        self.register_buffer("features", torch.randn(16, 16), persistent=False)
        self.register_buffer("filter_bank", torch.randn(2, 16))
        self.register_buffer("initialized", torch.tensor(False))
        self.register_buffer("ranges", torch.empty(0))
        self.register_buffer("queue", torch.zeros(4, 16))
        self.register_buffer("state", torch.zeros(16), persistent=False)
        self.register_buffer("own", torch.randperm(16))

    def forward(self, x):
        if not self.initialized:
            self.initialized.fill_(True)
            self.ranges.resize_(3).normal_()
            self.teacher.data.normal_()
        self.queue, self.state = torch.randn(4, 16), torch.randn(16)
        return self.layer((x[self.order] * self.signs) @ self.features)


def show(when):
    tensors = {**dict(model.named_buffers()), "teacher": model.teacher}
    print(when + " " + json.dumps({name: t.tolist() for name, t in tensors.items()}) + "\n", end="", flush=True)


model = Model()
optimizer = torch.optim.SGD(model.layer.parameters(), 1e-3)
optimizer = starling.wrap(optimizer, model, policies={"own": "keep"}, parameters=sys.argv[1])
show("joined")
first = True
while not optimizer.mesh.stopped:
    optimizer.zero_grad()
    model(torch.randn(16)).square().mean().backward()
    optimizer.step()
    if first:
        first = show("trained")
    time.sleep(0.01)
