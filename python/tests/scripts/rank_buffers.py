"""Two ranks take a step with a non-persistent buffer that has no seed, and one that differs between them."""

import json
import os
import pathlib
import sys

import starling
import torch
from torch import distributed

model = torch.nn.Linear(2, 2)
model.register_buffer("features", torch.randn(2), persistent=False)
store = pathlib.Path(f"store-{os.getpid()}").absolute().as_uri()
os.environ["GLOO_SOCKET_IFNAME"] = "lo0" if sys.platform == "darwin" else "lo"
child = os.fork()
rank = int(child == 0)
distributed.init_process_group("gloo", init_method=store, rank=rank, world_size=2)
model.register_buffer("own", torch.rand(1) + 10 * rank, persistent=False)
with starling.session(model) as mesh:
    tensors = {name: t.tolist() for name, t in model.named_buffers()}
    os.write(1, f"rank{rank} {json.dumps(tensors)}\n".encode())
    mesh.step()
distributed.barrier()
if child:
    os.waitpid(child, 0)
