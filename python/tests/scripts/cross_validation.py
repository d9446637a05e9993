"""Trains a new model for each of two folds."""

from linear import step, wrapped

for _ in range(2):
    model, optimizer = wrapped()
    step(model, optimizer)
    optimizer.mesh.close()
