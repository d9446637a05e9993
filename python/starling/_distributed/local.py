"""The tensors of one rank: whole ones, and the local slices of DTensors."""

from __future__ import annotations

import sys
import threading
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Any

import numpy as np
import torch

from .._agent.archive import bytes_of
from .._checks.watch import local, sample
from .._devices import transfers
from .._devices.host import fetch
from .._devices.shards import is_sharded
from ..link import Refused
from ..model import DTYPE_NAMES
from .division import Box, Slice, cut, size_of, whole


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


def own_devices(tensors: Iterable[Any]) -> list[Any]:
    """Return this rank's device of each type: the current one, unless only others of that type hold tensors."""
    held: dict[str, list[Any]] = {}
    for t in tensors:
        held.setdefault(local(t).device.type, []).append(local(t).device)
        if is_sharded(t):  # FSDP2 may keep all shards on the host
            held.setdefault(t.device_mesh.device_type, [])
    devices = []
    for kind in sorted(held.keys() - {"cpu", "meta"}):
        current = torch.device(kind, getattr(getattr(torch, kind, None), "current_device", int)())
        devices.append(current if current in held[kind] or not held[kind] else held[kind][0])
    return devices


class Holdings:
    """Reads and writes this rank's elements without any collective."""

    def __init__(self, model: Any) -> None:
        self.model = model
        self.indexes = {t.name: i for i, t in enumerate(model.tensors)}
        self._current = getattr(model, "_tensor", model.read)
        self._tensors = {name: self._current(i) for name, i in self.indexes.items()}
        self.meshes = {t.device_mesh for t in self._tensors.values() if is_sharded(t)}
        unit: Any = getattr(sys.modules.get("torch.distributed.fsdp"), "FSDPModule", ())
        layers = model._module.modules() if hasattr(model, "_module") else ()
        self._units = [m for m in layers if isinstance(m, unit)]
        self.devices = own_devices(self._tensors.values())
        self._queues = {local(t).device for t in self._tensors.values() if transfers.is_queued(local(t))}
        self._queues.update(self.devices)
        self._streams: list[Any] = []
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

    def device_of(self, mesh: Any) -> Any:
        """Return where this rank keeps its shards of a device mesh."""
        return next(local(t).device for t in self._tensors.values() if is_sharded(t) and t.device_mesh == mesh)

    def synchronise(self) -> None:
        """Note the streams of this thread, so that work in as_script follows its own without a wait."""
        modules = ((getattr(torch, device.type, None), device) for device in self._queues)
        self._streams = [(m, m.current_stream(device)) for m, device in modules if m and hasattr(m, "current_stream")]

    @contextmanager
    def as_script(self) -> Iterator[None]:
        """Use the streams that synchronise has noted, and this rank's device. A new thread would use device 0."""
        with ExitStack() as stack:
            for module, stream in self._streams:
                stack.enter_context(module.stream(stream))
            with self.on_own_devices():
                yield

    @contextmanager
    def on_own_devices(self) -> Iterator[None]:
        """Make this rank's device the current one, which the script may not have done."""
        with ExitStack() as stack:
            for device in self.devices:
                if select := getattr(getattr(torch, device.type, None), "device", None):
                    stack.enter_context(select(device.index))
            yield

    def becomes_idle(self, timeout: float) -> bool:
        """Report whether the devices finish their work in time. A collective that lacks a rank never finishes."""
        idle = threading.Event()

        def wait() -> None:
            with suppress(RuntimeError), self.as_script():  # a device that has failed raises its error again
                fetch([torch.zeros(1, device=device) for device in self._queues])
                idle.set()

        thread = threading.Thread(target=wait, name="starling", daemon=True)
        thread.start()
        thread.join(timeout if self._queues else None)
        return idle.is_set()

    def marks(self) -> dict[str, Any]:
        """Return a few elements of each trained tensor, on its device. They do not depend on its strides."""
        names = [t.name for t in self.model.tensors if t.policy != "keep" and self._tensors[t.name].requires_grad]
        return {name: sample(self._local(name).flatten()) for name in names}

    def samples(self, since: dict[str, Any] | None = None) -> dict[str, Any]:
        """Return the marks as arrays, or how they have changed since earlier ones. It waits once."""
        now = self.marks()
        earlier = [] if since is None else [since.get(name, t) for name, t in now.items()]
        arrays = [t.double().numpy() for t in fetch([*now.values(), *earlier])]
        return {name: arrays[i] - arrays[len(now) + i] if earlier else arrays[i] for i, name in enumerate(now)}

    def read(self, name: str, box: Box) -> memoryview:
        """Return the bytes of a box of a slice, in the declared type."""
        return next(self.read_all([(name, box)]))

    def write(self, name: str, box: Box, data: Any) -> None:
        """Overwrite a box of a slice."""
        self.write_all([(name, box, data)])

    def read_all(self, pieces: Iterable[tuple[str, Box]]) -> Iterator[memoryview]:
        """Yield the bytes of many boxes, with one wait for each batch."""
        views = ((cut(self._local(name), box), self._type(name)) for name, box in pieces)
        for batch in transfers.batches(views, lambda each: transfers.size_in_bytes(each[0])):
            hosts = fetch([view for view, _ in batch], self.model.copy_out)
            yield from (bytes_of(host.to(dtype)) for host, (_, dtype) in zip(hosts, batch))

    def write_all(self, pieces: Iterable[tuple[str, Box, Any]]) -> None:
        """Overwrite many boxes, with at most one wait for each batch."""
        for batch in transfers.batches(pieces, lambda piece: len(piece[2])):
            targets = [(cut(self._local(name), box), self._type(name), data) for name, box, data in batch]
            self.model.copy_in((to, torch.frombuffer(data, dtype=t).view(to.shape)) for to, t, data in targets)

    def _type(self, name: str) -> Any:
        return getattr(torch, DTYPE_NAMES[self.model.tensors[self.indexes[name]].dtype])

    def _local(self, name: str) -> Any:
        return local(self.tensor(name))

    def tensor(self, name: str) -> Any:
        """Return a parameter or buffer, which may be a DTensor."""
        now = self._current(self.indexes[name])
        if is_sharded(now) or not is_sharded(self._tensors[name]):  # else FSDP2 shows its gathered copy
            self._tensors[name] = now
        return self._tensors[name]
