"""A rank that takes three steps, and calls starling.start unless the environment asks for an agent."""

import os

import starling
import torch

if "STARLING_START" not in os.environ:
    starling.start("group")
rank = int(os.environ["RANK"])
torch.distributed.init_process_group("gloo", init_method=f"file://{os.getcwd()}/ranks", rank=rank, world_size=2)
model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(2, 1))
optimizer = starling.wrap(torch.optim.SGD(model.parameters(), 0.1), model)
for _ in range(3):
    optimizer.zero_grad()
    model(torch.ones(2)).sum().backward()
    optimizer.step()
print(f"rank {rank} took {optimizer.mesh.steps} steps in {optimizer.mesh.run}", flush=True)
