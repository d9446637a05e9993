"""Resume the stored PyTorch checkpoint, print the restored state and train five steps."""

import json

import starling
import torch
from torch import nn

torch.manual_seed(1)
model = nn.Sequential(nn.Linear(8, 16), nn.BatchNorm1d(16), nn.ReLU(), nn.Linear(16, 2))
adam = torch.optim.AdamW(model.parameters(), lr=1e-2)
scheduler = torch.optim.lr_scheduler.StepLR(adam, 100)
optimizer = starling.wrap(adam, model)
optimizer.mesh.state.add(scheduler=scheduler)


def loss() -> torch.Tensor:
    """Return the loss on a new batch: about 0.7 for an untrained model."""
    x = torch.randn(256, 8)
    return nn.functional.cross_entropy(model(x), (x.sum(1) > 0).long())


restored = {
    "mesh": optimizer.mesh.steps,
    "optimizer": int(adam.state[model[0].weight]["step"]),
    "scheduler": scheduler.last_epoch,
    "batches": int(model[1].num_batches_tracked),
    "trained": loss().item() < 0.25,
}
print(json.dumps(restored))
for _ in range(5):
    optimizer.zero_grad()
    loss().backward()
    optimizer.step()
    scheduler.step()
