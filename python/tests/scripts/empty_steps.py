"""Alternates real steps and steps without gradients, with an optimizer that returns a number."""

import starling
import torch
from linear import step


class Chatty(torch.optim.SGD):
    def step(self):
        super().step()
        return 42.0


model = torch.nn.Linear(4, 1)
optimizer = starling.wrap(Chatty(model.parameters(), 0.01), model)
optimizer.step()
optimizer.mesh.log(loss=0.5)
for _ in range(3):
    step(model, optimizer)
    optimizer.zero_grad()
    optimizer.step()
