"""How the script joins each system. Every system ends with one model at all machines."""

from __future__ import annotations

import importlib
import multiprocessing
import os
import time
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import starling
import torch
from torch.distributed.algorithms.ddp_comm_hooks import powerSGD_hook

from benchmarks.averaging.plan import SPEEDS, Job
from benchmarks.common import namespaces


class Member(NamedTuple):
    """A machine that has joined."""

    model: Any
    schedule: Callable[[], Iterable[float]]  # yields the progress in the middle of each step, between 0 and 1
    step: Callable[[float, Any], None]  # takes the learning rate and the loss
    idle: Callable[[], object] = lambda: None  # is called repeatedly until training starts


def meet(job: Job, name: str, idle: Callable[[], object] = lambda: None) -> None:
    """Wait until all machines have made this call."""
    Path(job.meeting, f"{name}-{job.machine}").touch()
    while len(list(Path(job.meeting).glob(f"{name}-*"))) < job.settings.machines:
        idle()
        time.sleep(0.02)


def trained(model: Any) -> list[Any]:
    return [parameter for parameter in model.parameters() if parameter.requires_grad]


def adam(parameters: Iterable[Any]) -> Any:
    options: dict[str, Any] = {"fused": True}  # the stubs of PyTorch 1.13 lack it
    return torch.optim.AdamW(parameters, **options)


def take_step(optimizer: Any, rate: float, _: Any = None) -> None:
    optimizer.param_groups[0]["lr"] = rate
    optimizer.step()
    optimizer.zero_grad()


def progress_of(count: Callable[[int], Iterable[int]], steps: int) -> Iterator[float]:
    return ((step + 0.5) / steps for step in count(steps))


def alone(model: Any, job: Job) -> Member:
    return Member(model, partial(progress_of, range, job.settings.steps), partial(take_step, adam(trained(model))))


def join_starling(model: Any, job: Job) -> Member:
    optimizer = starling.wrap(adam(trained(model)), model)

    def step(rate: float, loss: Any) -> None:
        optimizer.mesh.log(loss=loss)
        take_step(optimizer, rate)

    return Member(model, partial(progress_of, starling.steps, job.settings.steps), step)


def join_ddp(model: Any, job: Job) -> Member:
    """The exchange overlaps with the step, because it is a part of the backward pass, and the pause follows that."""
    torch.distributed.init_process_group("gloo")
    ddp: Any = torch.nn.parallel.DistributedDataParallel
    wrapped = ddp(model, init_sync=False, broadcast_buffers=False, bucket_cap_mb=1024)  # under gloo, buckets can cross
    power: Any = powerSGD_hook
    state = power.PowerSGDState(None, job.settings.rank, orthogonalization_epsilon=1e-8)
    wrapped.register_comm_hook(state, power.powerSGD_hook)
    # The hook usually sends two whole gradients, while DDP orders its bucket. Two untimed passes save it that.
    state.start_powerSGD_iter = 0
    for row in torch.arange(4).view(2, 1, 2):
        wrapped(row, labels=row).loss.backward()
        model.zero_grad()
    for memory in state.error_dict, state.p_memory_dict, state.q_memory_dict:
        memory.clear()
    return alone(model, job)._replace(model=wrapped)


def import_hivemind() -> Any:
    """Import hivemind 1.1, which expects two things that Python 3.14 and PyTorch 2.16 have changed."""
    os.environ["HIVEMIND_MEMORY_SHARING_STRATEGY"] = "file_descriptor"  # by default, a kill leaves files in /dev/shm
    multiprocessing.set_start_method("fork", force=True)
    vars(torch.jit).setdefault("script", lambda function: function)
    return importlib.import_module("hivemind")


def join_swarm(hivemind: Any, job: Job) -> Any:
    """Join a private swarm through the first machine, and return its DHT."""
    hivemind.p2p.P2P._UNIX_SOCKET_PREFIX = f"/unix{job.meeting}/"
    first = Path(job.meeting, "address")
    while job.machine and not first.exists():
        time.sleep(0.05)
    dht = hivemind.DHT(
        initial_peers=[first.read_text()] if job.machine else [],
        host_maddrs=[f"/ip4/{namespaces.address(job.machine)}/tcp/0"],
        use_ipfs=False,
        use_relay=False,
        auto_nat=False,
        nat_port_map=False,
        start=True,
    )
    if not job.machine:
        first.with_suffix(".part").write_text(str(dht.get_visible_maddrs()[0]))
        first.with_suffix(".part").rename(first)
    return dht


def join_hivemind(model: Any, job: Job) -> Member:
    """A round ends when the machines together have trained its batches. They then average models, or gradients."""
    hivemind = import_hivemind()
    settings, speeds = job.settings, SPEEDS[: job.settings.machines]
    batches = settings.steps // settings.rounds
    method = {
        "use_local_updates": True,
        "delay_state_averaging": False,  # the next local update would wait for the round anyway
        "state_averaging_compression": hivemind.compression.Float16Compression(),
    }
    if settings.rank:
        averager = importlib.import_module("hivemind.optim.power_sgd_averager").PowerSGDGradientAverager
        method = {
            "grad_averager_factory": partial(averager, averager_rank=settings.rank),
            "average_state_every": settings.rounds + 1,  # never, because all machines apply the same gradients
        }
    optimizer = hivemind.Optimizer(
        dht=join_swarm(hivemind, job),
        run_id="benchmark",
        params=trained(model),
        optimizer=adam,
        batch_size_per_step=1,
        target_batch_size=batches,
        matchmaking_time=2 * job.pace / min(speeds) + 4,  # a bound: a complete group begins at once
        averaging_timeout=300,
        next_chunk_timeout=300,
        averager_opts={"target_group_size": settings.machines},
        tracker_opts={"default_refresh_period": 0.5, "max_refresh_period": 2},
        verbose=True,
        **method,
    )

    def schedule() -> Iterator[float]:
        while optimizer.local_epoch < settings.rounds:
            own = optimizer.local_progress.samples_accumulated + 0.5
            of_round = 0.5 if settings.rank else min(own * sum(speeds) / speeds[job.machine] / batches, 1)
            yield (optimizer.local_epoch + of_round) / settings.rounds

    def step(rate: float, _: Any) -> None:
        optimizer.state_averager.optimizer.param_groups[0]["lr"] = rate
        optimizer.step()
        model.zero_grad()

    # Waiting for the start must not count towards hivemind's estimate of the step time.
    return Member(model, schedule, step, optimizer.tracker.performance_ema.reset_timer)


JOIN = {"alone": alone, "starling": join_starling, "ddp": join_ddp, "hivemind": join_hivemind}
