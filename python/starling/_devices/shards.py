"""Tensors of which each rank holds a part, as under FSDP2. It does not import PyTorch."""

from __future__ import annotations

from importlib import import_module
from typing import Any


def is_sharded(value: Any) -> bool:
    """Report whether a value is a DTensor, without importing that class."""
    return hasattr(value, "device_mesh")


def gathered(tensor: Any) -> Any:
    """Return all elements of a tensor. For a sharded one, this is a collective."""
    if not is_sharded(tensor):
        return tensor
    return tensor.detach().to(tensor.device_mesh.device_type).full_tensor()  # NCCL cannot gather shards on the host


def sharded_like(model: Any, tensor: Any) -> Any:
    """Undo gathered, for a tensor that has the shape of a model's."""
    if not is_sharded(model):
        return tensor
    mesh, api = model.device_mesh, import_module("torch.distributed.tensor")
    return api.distribute_tensor(tensor.to(mesh.device_type), mesh, model.placements).to(model.device)
