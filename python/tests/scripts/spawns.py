"""Joins at its top level, which a spawned loader worker runs again: spawns.py START_METHOD"""

import sys

import starling
import torch

model = torch.nn.Linear(4, 1)
optimizer = starling.wrap(torch.optim.SGD(model.parameters(), 0.01), model)

if __name__ == "__main__":
    for x in torch.utils.data.DataLoader(torch.ones(3, 4), num_workers=1, multiprocessing_context=sys.argv[1]):
        model(x).sum().backward()
        optimizer.step()
