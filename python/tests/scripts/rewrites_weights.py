"""Changes its weights after each 20 steps: rewrites_weights.py reset|normal|best|prune"""

import sys

import starling
import torch
from linear import step

torch.manual_seed(1)
model = torch.nn.Linear(4, 64)
optimizer = starling.wrap(torch.optim.Adam(model.parameters(), 0.01), model)
model.reset_parameters()
for _ in range(2):
    for i in range(20):
        step(model, optimizer)
        if i == 10:
            best = {name: t.clone() for name, t in model.state_dict().items()}
    if sys.argv[1] == "reset":
        model.reset_parameters()
    elif sys.argv[1] == "normal":
        model.weight.data.normal_(std=0.02)
    elif sys.argv[1] == "best":
        model.load_state_dict(best)
    else:
        model.weight.data[:, ::3] = 0
