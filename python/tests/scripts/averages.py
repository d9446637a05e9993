"""Keeps an average that it does not register, and fails once halfway."""

import starling
import torch
from torch.optim.swa_utils import AveragedModel


def main():
    model = torch.nn.Linear(40, 40)
    model.register_buffer("seen", torch.tensor(0))
    optimizer = starling.wrap(torch.optim.Adam(model.parameters()), model)
    average, first = AveragedModel(model), optimizer.mesh.steps
    for _ in range(30):
        optimizer.zero_grad()
        model(torch.randn(8, 40)).square().mean().backward()
        model.seen += 1
        optimizer.step()
        average.update_parameters(model)
    if not first:
        raise MemoryError
    print(f"averaged {int(average.n_averaged)} models of {int(model.seen)}")


main()
