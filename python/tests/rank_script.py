"""Trains one model in some layout: rank_script.py LAYOUT RANKS STEPS ENDING

All ranks use the same batches, so every layout must give the result of a plain loop, which is saved as expected.npz.
Each rank saves its tensors as RANK.npz. The ranks are forks, and unlike torchrun, the parent kills none of them
while another one runs. With RANK_DEVICE=gpu they use the software device.
"""

import copy
import os
import pathlib
import signal
import sys
import threading
import time

import numpy as np
import starling
import torch
from starling import group
from starling._distributed import follower
from starling.watch import local
from torch import distributed, nn

layout, ranks, steps, ending = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), sys.argv[4]
DEVICE, SHARDED = os.environ.get("RANK_DEVICE", "cpu"), ("fsdp", "hsdp", "lora", "offload")
if DEVICE != "cpu":
    import device
    import device_group
if layout in SHARDED:
    from torch.distributed.device_mesh import init_device_mesh
    from torch.distributed.fsdp import CPUOffloadPolicy, fully_shard
    from torch.distributed.tensor import Shard


def build():
    torch.manual_seed(1)
    model = nn.Sequential(nn.Linear(61, 60), nn.Tanh(), nn.Linear(60, 67), nn.Tanh(), nn.Linear(67, 1))
    if layout.startswith("lora"):
        import peft

        return peft.get_peft_model(model, peft.LoraConfig(r=3, target_modules=["0", "2"]))
    model[0].requires_grad_(layout != "offload")  # a base, which the ranks gather to hash it
    return model


def fork_ranks():
    children = []
    for rank in range(ranks):
        children.append(os.fork())
        if children[-1] == 0:
            os.environ["GLOO_SOCKET_IFNAME"] = "lo0" if sys.platform == "darwin" else "lo"
            store = pathlib.Path(f"store-{os.getppid()}").absolute().as_uri()
            backend = "gloo" if DEVICE == "cpu" else device_group.NAME
            distributed.init_process_group(backend, init_method=store, rank=rank, world_size=ranks)
            return rank
    statuses = [os.waitpid(child, os.WUNTRACED)[1] for child in children]
    for child, status in zip(children, statuses):
        if os.WIFSTOPPED(status):
            os.kill(child, signal.SIGKILL)
    codes = [-signal.SIGSTOP if os.WIFSTOPPED(status) else os.waitstatus_to_exitcode(status) for status in statuses]
    say(f"exit codes {codes}")
    os._exit(any(codes))


def divide(model):
    if layout in ("ddp", "zero"):
        return nn.parallel.DistributedDataParallel(model)
    if layout == "split":  # interleaved stages
        return nn.ModuleDict({name: model[int(name)] for name in "024"[rank::ranks]})
    if layout == "renumbered":
        return nn.Sequential(model[2 * rank])
    if layout == "offload":
        return fully_shard(model, mesh=init_device_mesh(DEVICE, (ranks,)), offload_policy=CPUOffloadPolicy(False))
    if layout in SHARDED:
        shape, names = ((2, ranks // 2), ("replicas", "shards")) if layout == "hsdp" else ((ranks,), ("shards",))
        mesh = init_device_mesh(DEVICE, shape, mesh_dim_names=names)
        fully_shard(next(m for m in model.modules() if isinstance(m, nn.Linear)), mesh=mesh)
        return fully_shard(model, mesh=mesh, shard_placement_fn=lambda p: Shard(int(p.shape == (67, 60))))
    return model


def batch(step):
    seed = step + (1000 * rank if layout == "independent" else 0)
    return torch.randn(8, 61, generator=torch.Generator().manual_seed(seed))


def train(model, optimizer, step):
    optimizer.zero_grad()
    if layout in SHARDED and DEVICE != "cpu":  # which has no forward pass with FSDP2
        for p in optimizer.param_groups[0]["params"]:
            p.grad = p.detach() - float(batch(step).mean())
    elif layout == "split":  # a loss that needs no other stage
        sum((p - batch(step).mean()).square().sum() for p in model.parameters()).backward()
    else:
        (model(batch(step).to(next(model.parameters()).device)) - 1).square().mean().backward()
    optimizer.step()


def adam(model):
    return torch.optim.Adam([p for p in model.parameters() if p.requires_grad], 0.01, eps=1e-3, foreach=False)


def whole(t):
    return (t.to(DEVICE).full_tensor() if hasattr(t, "full_tensor") else t.detach()).cpu()


def save(name, model):
    trained = {key for key, p in model.named_parameters() if p.requires_grad}
    tensors = {key.removeprefix("module."): t for key, t in model.state_dict().items() if key in trained}
    np.savez(name, **{key: whole(t).numpy() for key, t in tensors.items()})


def say(text):
    os.write(1, f"{text}\n".encode())


def average(peer, peers):
    """Pull this peer's share of the tensors to a target, until all peers have received the others."""
    names = [name for name, p in reference.named_parameters() if p.requires_grad]
    trained = {name.removeprefix("module."): p.data for name, p in model.named_parameters() if p.requires_grad}
    done, close = False, 0
    while not done:
        for name in trained.keys() & names[peer::peers]:
            local(trained[name]).lerp_(local(targets[name]), 0.4)
        time.sleep(0.002 if mesh.data.of == peers else 0.05)
        mesh.step()
        close += everywhere(all(local(p).allclose(local(targets[name]), atol=0.02) for name, p in trained.items()))
        if close > 30:  # the final model may be a moving average
            pathlib.Path("received").touch()
        done = everywhere(len(list(pathlib.Path("..").glob("*/received"))) == peers)


def everywhere(true):
    flag = torch.tensor(int(true)).to(DEVICE)
    if ranks:
        distributed.all_reduce(flag, distributed.ReduceOp.MIN)
    return bool(flag)


def freeze(*_):
    os.kill(os.getpid(), signal.SIGSTOP)


rank = fork_ranks() if ranks else 0  # before autograd starts threads for a device
model = build()
reference = copy.deepcopy(model)
optimizer = adam(reference)
for step in range(steps):
    train(reference, optimizer, step)
if "/" in ending:
    for p in reference.parameters():
        p.data.mul_(2).add_(0.1)
if rank == 0:
    save("expected", reference)

last = rank == ranks - 1
if ending in ("first-closes", "first-is-late", "raises", "exits", "first-raises", "blocks"):
    group.CLOSE_TIMEOUT = 0.3
if DEVICE != "cpu" and ending in ("first-closes", "blocks"):
    group.EXIT_TIMEOUT = 1.0
model = divide(model.to(DEVICE))
targets = {name.removeprefix("module."): 2 * p.data + 0.1 for name, p in model.named_parameters()}
optimizer = adam(model)
if layout == "zero":
    from torch.distributed.optim import ZeroRedundancyOptimizer

    optimizer = ZeroRedundancyOptimizer(model.parameters(), torch.optim.Adam, lr=0.01, eps=1e-3)
try:
    mesh = starling.wrap(optimizer, model, policies={"0.*": "base"} if layout == "offload" else None).mesh
    say(f"rank {rank} of {mesh.peer} starts at step {mesh.steps}")
    for step in range(mesh.steps, steps):
        train(model, optimizer, step)
except starling.Refused as error:
    say(f"rank {rank} is refused: {error}")
    raise

if "/" in ending:
    average(*map(int, ending.split("/")))
if ending in ("raises", "exits", "killed"):
    if last and ending == "killed":
        os.kill(os.getpid(), signal.SIGKILL)
    if last:
        raise SystemExit(1) if ending == "exits" else MemoryError("on purpose")
    train(model, optimizer, steps)
elif ending == "first-raises":
    if rank == 0:
        raise MemoryError("on purpose")
    distributed.barrier()
elif ending == "blocks":  # rank 0 has launched a collective that the last rank never enters
    if last:
        raise MemoryError("on purpose")
    threading.Thread(target=lambda: device.blocked().acquire() and time.sleep(3600), daemon=True).start()
    mesh.step()
elif "freezes" in ending:
    distributed.barrier()
    group.TIMEOUT = group.CLOSE_TIMEOUT = group.GRACE = follower.GRACE = 0.5
    for channel in [mesh._follower._channel] if rank else [remote._channel for remote in mesh._remotes]:
        channel.patience = group.TIMEOUT + group.GRACE
    if ending == "first-freezes":  # in the middle of a turn
        mesh._release = freeze
    elif last and ending == "freezes-in-turn":
        mesh._follower._on_read = freeze
    elif last:
        freeze()
    if ending in ("freezes", "first-freezes"):
        mesh.step()
    mesh.close()
    sys.exit()
elif ending == "stops":
    try:
        train(model, optimizer, steps)
    except starling.Stopped:
        say(f"rank {rank} stops at step {mesh.steps}")
elif ending == "first-closes":
    if rank == 0:
        mesh.close()
    distributed.barrier()
elif ending not in ("destroys", "first-is-late"):
    if layout != "split" and DEVICE == "cpu":
        with torch.no_grad():
            model(batch(0))  # FSDP2 keeps the root's parameters gathered
    mesh.close()
if ending == "edits":
    for p in (*model.parameters(), *reference.parameters()):
        p.data.mul_(2)
    if rank == 0:
        save("expected", reference)
save(str(rank), model)
if ranks:
    distributed.barrier()
    distributed.destroy_process_group()
if ending == "first-is-late" and rank == 0:
    for remote in mesh._remotes:
        remote._thread.join()
