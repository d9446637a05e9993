"""One of two ranks, which prints its weights after each step: replica.py FOLDER SOCKET RANK"""

import sys

import starling
import torch

folder, socket, rank = sys.argv[1], sys.argv[2], int(sys.argv[3])
torch.distributed.init_process_group("gloo", init_method=f"file://{folder}/group", rank=rank, world_size=2)
model, average = torch.nn.Linear(3, 2), torch.nn.Linear(600, 600)
model.weight.data = torch.zeros(3, 2).T  # not in the layout of the shared memory
with starling.session(model, socket=socket) as mesh:
    mesh.state.add(average=average)
    print(average.weight.unique().tolist())
    model.weight.data.fill_(rank)
    for _ in range(2):
        print(mesh.step(), model.weight.int().flatten().tolist())
    torch.distributed.barrier()
torch.distributed.destroy_process_group()
