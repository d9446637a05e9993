"""Saves after every step, and reads the attribute stopped only of another object."""

from linear import step, wrapped
from output import show


def early(stopper):
    return stopper.stopped


model, optimizer = wrapped()
for i in range(1, 100):
    step(model, optimizer)
    show("saved", [i, model.weight.tolist()])
