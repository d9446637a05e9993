"""Copies of the tensors that training changes, in the host's memory. It does not import PyTorch."""

from __future__ import annotations

from typing import Any

from .._agent.archive import map_leaves
from ..model import Model

TRAINED = ("average", "variance", "maximum")  # policies


def trained(model: Model) -> list[Any]:
    """Return the parameters and buffers that peers train together."""
    return [model.read(i) for i, tensor in enumerate(model.tensors) if tensor.policy in TRAINED]


def on_host(state: Any) -> Any:
    """Return a copy of nested containers that later steps do not change."""
    return map_leaves(lambda leaf: leaf.detach().to("cpu", copy=True) if _is_whole(leaf) else leaf, state)


def _is_whole(value: Any) -> bool:
    return hasattr(value, "detach") and not hasattr(value, "device_mesh")


def check(values: Any, tensors: list[Any]) -> None:
    """Raise ValueError unless values is a list that can replace some tensors."""
    if not isinstance(values, list) or [getattr(v, "shape", None) for v in values] != [t.shape for t in tensors]:
        raise ValueError("its weights are those of another model")


def write(values: list[Any], tensors: list[Any]) -> None:
    """Overwrite the tensors."""
    for tensor, value in zip(tensors, values):
        tensor.copy_(value)


def exchange(values: list[Any], tensors: list[Any]) -> None:
    """Overwrite the tensors, and leave their earlier values in the list. That needs room for only one more tensor."""
    for i, tensor in enumerate(tensors):
        value, values[i] = values[i], tensor.to("cpu", copy=True)
        tensor.copy_(value)
