"""Reads mesh.stopped for the first time after 20 steps."""

from linear import step, wrapped
from output import show

model, optimizer = wrapped()
epoch = 0
while epoch < 9:
    for _ in range(20):
        step(model, optimizer)
    if optimizer.mesh.stopped:
        break
    epoch += 1
model.bias.data.fill_(2)
show("ends", [epoch, optimizer.mesh.steps])
