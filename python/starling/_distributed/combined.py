"""The tensors of all ranks as one model, which rank 0 reads and writes in pieces."""

from __future__ import annotations

import hashlib
import importlib
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np
import torch

from .._agent import archive
from .._agent.spans import Span
from .._agent.stream import CHUNK, Stream
from .._checks.watch import local
from .._devices.shards import is_sharded
from .._devices.transfers import batches
from ..link import Link
from ..model import DTYPE_NAMES, Model
from .division import Division, Piece
from .local import Holdings, raw_type, split_dimensions
from .remote import Remote

SLICE = "\0starling shard "  # followed by the slice's index; checkpoints hold this text and the key "shards"


class Combined(Model):
    """A model that is divided among ranks. Only rank 0 has remotes and may access the elements."""

    supports_spans = True

    def __init__(self, holdings: Holdings, division: Division, description: dict[str, Any]) -> None:
        self.tensors, self.division = division.tensors, division
        self.remotes: list[Remote] = []
        held = [[(t.name, box) for t, box, _ in own] for own in division.slices]
        self.layout = hashlib.sha256(repr(held).encode()).hexdigest()
        self._holdings, self._description = holdings, description
        self._own: Model = holdings.model
        self._module = getattr(self._own, "_module", None)
        self.transfers = getattr(self._own, "transfers", None)

    def __str__(self) -> str:
        return f"{self._own}, {len(self.division.slices)} ranks"

    def describe(self) -> dict[str, Any]:
        return self._description

    def introduce(self, link: Link, welcome: dict[str, Any]) -> None:
        self._own.introduce(link, welcome)

    def averaged_parameters(self) -> dict[str, Any]:
        return self._own.averaged_parameters()

    def save_buffers(self) -> tuple[Stream, list[str]]:
        file, own = self._own.save_buffers()
        return file, own + [name for name in self._description.get("copy", ()) if name not in self._holdings.indexes]

    def load_buffers(self, file: bytes, donor: str, only: Mapping[str, str] | None = None) -> dict[str, str]:
        return self._own.load_buffers(file, donor, only)

    def before_turn(self, steps: int) -> None:
        self._own.before_turn(steps)

    def after_turn(self, changed: bool, final: bool) -> None:
        self._own.after_turn(changed, final)

    def settle(self, memory: Any, offsets: Sequence[int], live: bool) -> None:
        self._memory = memory
        self._spans = [Span(i, 0, math.prod(self.tensors[i].shape), at) for i, at in enumerate(offsets)]
        self.give()

    def give(self) -> None:
        self._own.give()
        self._read(self._pieces(self._spans, self._memory))

    def take(self) -> None:
        self._write(self._pieces(self._spans, self._memory))

    def read_span(self, span: Span, slot: Any) -> None:
        self.read_spans([span], slot)

    def write_span(self, span: Span, slot: Any) -> None:
        self.write_spans([span], slot)

    def read_spans(self, spans: Sequence[Span], slot: Any) -> None:
        self._read(self._pieces(spans, slot))

    def write_spans(self, spans: Sequence[Span], slot: Any) -> None:
        self._write(self._pieces(spans, slot))

    def broadcast(self, spans: Iterable[Span] | None) -> None:
        """Copy spans of a replicated model, or all of it, from rank 0 to the other ranks."""
        if spans is None:
            spans = [Span(i, 0, math.prod(t.shape)) for i, t in enumerate(self.tensors)]
        for pieces in batches(self._new_pieces(spans), lambda piece: int(piece.place.nbytes)):
            self._read(pieces)
            for remote in self.remotes:
                remote.write(pieces)

    def _new_pieces(self, spans: Iterable[Span]) -> Iterator[Piece]:
        for span in spans:
            for start in range(span.start, span.stop, CHUNK):
                flat = np.empty(min(CHUNK, span.stop - start), raw_type(self.tensors[span.tensor].dtype))
                yield from self.division.pieces(span.tensor, start, flat)

    def _pieces(self, spans: Iterable[Span], memory: Any) -> list[Piece]:
        pieces: list[Piece] = []
        for span in spans:
            flat = self.view(memory, span.at, self.tensors[span.tensor]._replace(shape=(span.stop - span.start,)))
            for at in range(0, len(flat), CHUNK):
                pieces += self.division.pieces(span.tensor, span.start + at, flat[at : at + CHUNK])
        return pieces

    def _read(self, pieces: list[Piece]) -> None:
        own = [p for p in pieces if p.ranks[0] == 0]
        for p, data in zip(own, self._holdings.read_all((p.name, p.box) for p in own)):
            p.fill(data)
        for remote in self.remotes:
            if own := [p for p in pieces if p.ranks[0] == remote.rank]:
                remote.read(own)

    def _write(self, pieces: list[Piece]) -> None:
        for remote in self.remotes:
            if own := [p for p in pieces if remote.rank in p.ranks]:
                remote.write(own)
        self._holdings.write_all((p.name, p.box, archive.bytes_of(p.place)) for p in pieces if p.ranks[0] == 0)

    def view(self, memory: Any, offset: int, tensor: Any) -> Any:
        return np.frombuffer(memory, raw_type(tensor.dtype), math.prod(tensor.shape), offset).reshape(tensor.shape)

    def read(self, i: int) -> Any:
        """Return this rank's tensor, or one without elements if another rank has the layer."""
        name, shape, dtype, _ = self.tensors[i]
        if name in self._holdings.indexes:
            return self._own.read(self._holdings.indexes[name])
        return torch.empty(shape, dtype=getattr(torch, DTYPE_NAMES[dtype]), device="meta")

    def _tensor(self, i: int) -> Any:
        """Return the parameter or buffer itself, as Module does. This rank must have the layer."""
        return self._holdings.tensor(self.tensors[i].name)

    def write(self, i: int, value: Any) -> None:
        self._own.write(self._holdings.indexes[self.tensors[i].name], value)

    def copy(self, to: Any, value: Any) -> None:
        self._own.copy(local(to), local(value))

    def dump(self, state: dict[str, Any]) -> bytes:
        return self._own.dump(state)

    def pack(self, state: dict[str, Any]) -> dict[str, Any]:
        """Replace the DTensors of a state_dict by their slices, and mark state that is valid only in this layout."""
        slices = []

        def extract(t: Any) -> Any:
            if not is_sharded(t):
                return t
            placed = t.device_mesh.mesh.tolist(), split_dimensions("a tensor of the state", t)
            slices.append((local(t), *placed, tuple(t.shape), t.stride()))
            return f"{SLICE}{len(slices) - 1}"

        packed = {archive.LAYOUT: self.layout, "state": archive.map_leaves(extract, state), "shards": slices}
        return packed if slices or archive.layout_of(state) is not None else state

    def unpack(self, packed: dict[str, Any]) -> Any:
        """Return the state_dict that pack has marked."""
        meshes = {repr(mesh.mesh.tolist()): mesh for mesh in self._holdings.meshes}

        def insert(value: Any) -> Any:
            if not (isinstance(value, str) and value.startswith(SLICE)):
                return value
            api = importlib.import_module("torch.distributed.tensor")
            own, ranks, dimensions, shape, stride = packed["shards"][int(value[len(SLICE) :])]
            placements = [api.Replicate() if d is None else api.Shard(d) for d in dimensions]
            mesh = meshes[repr(ranks)]
            device = self._holdings.device_of(mesh)
            with self._holdings.as_script():  # from_local moves a shard from the host to the current device
                whole = api.DTensor.from_local(
                    own.to(device), mesh, placements, run_check=False, shape=torch.Size(shape), stride=stride
                )
            return whole.to(device)  # the state of offloaded parameters must not accumulate on that device

        return archive.map_leaves(insert, packed["state"])
