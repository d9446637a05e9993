"""Chooses the mesh class for a single process or a process group."""

from __future__ import annotations

import os
from typing import Any

from torch import distributed

from .._averaging.masters import is_partitioned
from ..link import Refused
from ..mesh import Mesh
from ..model import Model


def check(module: Any) -> None:
    """Refuse a module whose parameters do not tell which part of the model they are."""
    classes = {cls.__name__ for m in module.modules() for cls in type(m).__mro__}
    reason = "FullyShardedDataParallel (FSDP1) flattens parameters" if "FullyShardedDataParallel" in classes else ""
    for name, p in module.named_parameters():
        if hasattr(p, "ds_id"):
            reason = f'DeepSpeed ZeRO-3 partitions "{name}"'
        elif getattr(p, "_is_flat_param", False) or getattr(p, "_fsdp_flattened", False):
            reason = f'FullyShardedDataParallel (FSDP1) flattens "{name}"'
        elif getattr(p, "allreduce", True) is False and getattr(p, "group_name", "ep_size_1") != "ep_size_1":
            reason = f'the expert parallelism of DeepSpeed gives each rank another "{name}"'
        elif getattr(p, "ds_is_replaced_module", False):
            reason = f'the tensor parallelism of DeepSpeed divides "{name}"'
        elif hasattr(p, "local_shards"):
            reason = f'"{name}" is a ShardedTensor'
    if reason:
        raise Refused(
            "model",
            f"{reason}, so starling cannot tell which elements a rank holds: use torch.distributed.fsdp.fully_shard "
            "(FSDP2), DistributedDataParallel, or the data parallelism of DeepSpeed with ZeRO stage 0, 1 or 2",
        )


def mesh_of(model: Model, parameters: str, socket: str) -> Mesh:
    """Return the mesh of this process."""
    if distributed.is_available() and distributed.is_initialized():
        from ..group import Group

        module = getattr(model, "_module", None)
        if parameters != "sent" and module is not None and any(map(is_partitioned, module.parameters())):
            parameters = "copied"  # DeepSpeed updates its flat vector, so the parameters must remain views of that
        return Group(model, parameters, socket)
    if int(os.environ.get("WORLD_SIZE", "1")) > 1:
        raise RuntimeError(
            "WORLD_SIZE is set, and there is no process group yet. If the processes train in lockstep as one peer, as "
            "under torchrun, call torch.distributed.init_process_group before starling. If each process has its own "
            "agent and is a peer, as in the pods of a job, unset it: starling exec -- env -u WORLD_SIZE python train.py"
        )
    return Mesh(model, parameters, socket)
