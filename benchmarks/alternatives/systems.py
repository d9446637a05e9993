"""How a training loop joins each system of the benchmark."""

from __future__ import annotations

import importlib
import os
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, NamedTuple

import starling
import torch
from torch import distributed, nn

from benchmarks.alternatives.task import BATCH, PEERS, Run


class Member(NamedTuple):
    """A peer that has joined."""

    model: nn.Module  # for the forward pass
    optimizer: Any
    idle: Callable[[], object] = lambda: None  # called repeatedly until training starts
    steps: Callable[[int], Iterable[int]] = range


def sgd(parameters: Iterable[Any], run: Run) -> torch.optim.Optimizer:
    """Return the optimizer of every system."""
    return torch.optim.SGD(parameters, lr=run.rate, momentum=0.9)


def join_ddp(model: nn.Module, run: Run, rank: int, folder: Path) -> Member:
    """Join a gloo process group."""
    os.environ["GLOO_SOCKET_IFNAME"] = "lo"
    distributed.init_process_group("gloo", init_method=(folder / "group").as_uri(), rank=rank, world_size=PEERS)
    return Member(nn.parallel.DistributedDataParallel(model, **run.settings), sgd(model.parameters(), run))


def join_starling(model: nn.Module, run: Run, rank: int, folder: Path) -> Member:
    """Attach to this peer's agent."""
    optimizer: Any = sgd(model.parameters(), run)
    socket = folder / str(rank) / "socket"
    # The other agents dial the first one, which listens once its trainer has attached.
    while not socket.exists() or (rank and not (folder / "0/ready").exists()):
        time.sleep(0.05)
    starling.wrap(optimizer, model, socket=str(socket))
    return Member(model, optimizer, steps=lambda total: starling.steps(total, skip=True))


def join_hivemind(model: nn.Module, run: Run, rank: int, folder: Path) -> Member:
    """Join a private swarm on loopback through the first peer."""
    # By default, hivemind's processes leave files in /dev/shm and /tmp when they are killed.
    os.environ["HIVEMIND_MEMORY_SHARING_STRATEGY"] = "file_descriptor"
    hivemind = importlib.import_module("hivemind")
    hivemind.p2p.P2P._UNIX_SOCKET_PREFIX = f"/unix{folder}/"

    address = folder / "address"
    while rank and not address.exists():
        time.sleep(0.05)
    dht = hivemind.DHT(
        initial_peers=[address.read_text()] if rank else [],
        host_maddrs=["/ip4/127.0.0.1/tcp/0"],
        use_ipfs=False,
        use_relay=False,
        auto_nat=False,
        nat_port_map=False,
        start=True,
    )
    if not rank:
        draft = address.with_suffix(".new")
        draft.write_text(str(dht.get_visible_maddrs()[0]))
        draft.rename(address)
    optimizer = hivemind.Optimizer(
        dht=dht,
        run_id="benchmark",
        params=model.parameters(),
        optimizer=lambda parameters: sgd(parameters, run),
        batch_size_per_step=BATCH,
        extra_tensors=[buffer for buffer in model.buffers() if buffer.is_floating_point()],
        **run.settings,
    )
    # Waiting for the start must not count towards hivemind's estimate of the step time.
    return Member(model, optimizer, optimizer.tracker.performance_ema.reset_timer)


JOIN = {"ddp": join_ddp, "starling": join_starling, "hivemind": join_hivemind}
