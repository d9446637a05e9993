"""The tensors of one rank: whole ones, and the local slices of DTensors."""

from __future__ import annotations

import sys
from typing import Any

import numpy as np
import torch

from .._agent.archive import bytes_of
from .._session.watch import local, sample
from ..link import Refused
from ..model import DTYPE_NAMES
from .division import Box, Slice, cut, size_of, whole


def is_sharded(value: Any) -> bool:
    """Report whether a value is a DTensor, without importing that class."""
    return isinstance(value, torch.Tensor) and hasattr(value, "device_mesh")


def split_dimensions(name: str, tensor: Any) -> list[int | None]:
    """Return the dimension of a DTensor that each dimension of its device mesh divides, or None if it replicates."""
    for placement in tensor.placements:
        if type(placement).__name__ not in ("Shard", "Replicate"):
            raise Refused(
                "model",
                f'"{name}" has the placement {placement!r}, and starling supports only Shard and Replicate: '
                "use FSDP2 or tensor parallelism, but not both on one dimension of a tensor",
            )
    return [getattr(placement, "dim", None) for placement in tensor.placements]


def box_of(name: str, tensor: Any) -> Box:
    """Return the elements of a tensor that this rank holds. DTensor divides as torch.chunk does."""
    box = list(whole(tensor.shape))
    if not is_sharded(tensor):
        return tuple(box)
    mesh = tensor.device_mesh
    for dimension, index, parts in zip(split_dimensions(name, tensor), mesh.get_coordinate() or (), mesh.shape):
        if dimension is not None:
            start, stop = box[dimension]
            size = -(-(stop - start) // parts)
            box[dimension] = min(stop, start + index * size), min(stop, start + (index + 1) * size)
    if size_of(tuple(box)) != local(tensor).numel():
        raise Refused("model", f'the shards of "{name}" do not have the sizes of torch.chunk: use distribute_tensor')
    return tuple(box)


def raw_type(dtype: str) -> Any:
    """Return a NumPy type with the width of an agent's type. NumPy has no bfloat16."""
    return np.dtype(f"u{2 if dtype == 'BF16' else np.dtype(DTYPE_NAMES[dtype]).itemsize}")


class Holdings:
    """Reads and writes this rank's elements without any collective."""

    def __init__(self, model: Any) -> None:
        self.model = model
        self.indexes = {t.name: i for i, t in enumerate(model.tensors)}
        self._current = getattr(model, "_tensor", model.read)
        self._tensors = {name: self._current(i) for name, i in self.indexes.items()}
        self.meshes = {t.device_mesh for t in self._tensors.values() if is_sharded(t)}
        unit: Any = getattr(sys.modules.get("torch.distributed.fsdp"), "FSDPModule", ())
        self._units = [m for m in getattr(model, "_modules", ()) if isinstance(m, unit)]
        self._on_devices = {t.device: name for name, t in self._tensors.items() if local(t).numel()}
        model.settle(b"", (), live=False)  # give then only checks the model

    def slices(self) -> list[Slice]:
        """Describe the tensors."""
        for name, tensor in self._tensors.items():
            if tensor.is_meta:
                raise Refused(
                    "model",
                    f'"{name}" is on the meta device: load the weights before starling gets the model, and delete '
                    "the layers that other ranks hold",
                )
        pairs = zip(self.model.tensors, self._tensors.values())
        return [Slice(declared, box_of(declared.name, t), is_sharded(t)) for declared, t in pairs]

    shards = slices  # the released name

    def reshard(self) -> None:
        """Drop the gathered parameters that FSDP2 keeps after a forward pass, which would hide a change."""
        for unit in self._units:
            unit.reshard()

    def synchronise(self) -> None:
        """Wait for this thread's work on each device, because another thread may use another stream."""
        for device, name in self._on_devices.items():
            if device.type != "cpu":
                sample(self._local(name)).cpu()

    def samples(self) -> dict[str, Any]:
        """Return a few elements of each trained tensor. They do not depend on its strides."""
        names = [t.name for t in self.model.tensors if t.policy != "keep" and self._tensors[t.name].requires_grad]
        return {name: sample(self._local(name).flatten()).cpu().double().numpy() for name in names}

    def read(self, name: str, box: Box) -> memoryview:
        """Return the bytes of a box of a slice, in the declared type."""
        return bytes_of(cut(self._local(name), box).to(self._type(name)))

    def write(self, name: str, box: Box, data: Any) -> None:
        """Overwrite a box of a slice."""
        target = cut(self._local(name), box)
        target.copy_(torch.frombuffer(data, dtype=self._type(name)).view(target.shape))

    def _type(self, name: str) -> Any:
        return getattr(torch, DTYPE_NAMES[self.model.tensors[self.indexes[name]].dtype])

    def _local(self, name: str) -> Any:
        now = self._current(self.indexes[name])
        if is_sharded(now) or not is_sharded(self._tensors[name]):  # else FSDP2 shows its gathered copy
            self._tensors[name] = now
        return local(self._tensors[name])
