"""The format of saved state, in which large arrays are written from and read into their own memory.

An archive is MAGIC, the length of the index (u64, little-endian), the index, and the elements of all arrays in
row-major order. The index is a pickle of {key: (skeleton, [(dtype, shape), ...])}. State without large arrays is only
a pickle of {key: skeleton}, which version 0.1.0 writes for all state. Module plain reads the pickles, so no code runs.

The state of a process group is GROUP, the length of an index, the index, and sections. A section is an archive of one
entry, stored once for all ranks that have it. The index is a pickle of (ranks, [(size, [rank, ...]), ...]).

Either ends with a catalog if it holds averaged models. Earlier versions ignore that.
"""

from __future__ import annotations

import copy
import functools
import hashlib
import itertools
import math
import pickle
import sys
from collections import OrderedDict
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple, Protocol

import numpy as np

from .. import plain
from . import catalog
from .spans import views
from .stream import CHUNK, Stream

MAGIC = b"\0starling state 2\n"
GROUP = b"\0starling ranks 1\n"  # as long as MAGIC
LAYOUT = "\0starling layout"  # the key that marks a state_dict from Combined.pack
REFERENCE = "\0starling array "  # followed by the array's index
LARGE = 1024  # elements
NUMERIC = "biufc"  # kinds of NumPy types that hold no pointers


class Pickles(Protocol):
    """The part of a Model that writes a skeleton."""

    def dump(self, state: dict[str, Any]) -> bytes:
        """Return a pickle that module plain can read."""


class Entry(NamedTuple):
    """One state_dict: a skeleton from Model.dump, and the large arrays that it refers to."""

    skeleton: bytes
    arrays: list[Any]
    averages: catalog.Averages | None = None

    @classmethod
    def of(cls, state: dict[str, Any], model: Pickles) -> Entry:
        """Split a state_dict without copying its large arrays. The tensors of an averaged model all count as large."""
        found: dict[int, tuple[int, Any]] = {}
        averages = {
            label: {name: found.setdefault(id(t), (len(found), t))[0] for name, t in tensors.items()}
            for label, tensors in _averages(state, model).items()
        }

        def extract(value: Any) -> Any:
            if id(value) not in found and not _is_large(value):
                return value
            index, _ = found.setdefault(id(value), (len(found), value))
            return f"{REFERENCE}{index}"

        pack = getattr(model, "pack", None)
        skeleton = model.dump(map_leaves(extract, pack(state) if pack else state))
        return cls(skeleton, [array for _, array in found.values()], averages)

    def load(self, model: Any) -> Any:
        """Return the state_dict."""

        def insert(value: Any) -> Any:
            if isinstance(value, str) and value.startswith(REFERENCE):
                return self.arrays[int(value[len(REFERENCE) :])]
            return value

        state = map_leaves(insert, model.load(self.skeleton))
        if layout_of(state) not in (None, getattr(model, "layout", "")):
            raise ValueError("the model was divided among ranks in another way when it was saved")
        return model.unpack(state) if layout_of(state) else state


class Section(NamedTuple):
    """The archive of one entry of one rank."""

    digest: str
    size: int
    open: Callable[[], Stream]
    averages: catalog.Catalog | None = None


def _averages(state: dict[str, Any], model: Any) -> dict[str, dict[str, Any]]:
    """Return the averaged models in a state_dict. A rank that lacks some layers has no complete one."""
    own = getattr(model, "_own", model)
    return dict(own.averages(state)) if hasattr(own, "averages") and len(own.tensors) == len(model.tensors) else {}


def layout_of(state: Any) -> str | None:
    """Return the division of the model that a state_dict needs: empty for an undivided model, and None for any."""
    return state.get(LAYOUT, "" if "param_groups" in state else None) if isinstance(state, dict) else None


def sections(entries: dict[str, Entry]) -> list[Section]:
    """Hash each entry."""
    found = []
    for key, entry in entries.items():
        stream, sha = functools.partial(encode, {key: entry}), hashlib.sha256()
        for chunk in stream():
            sha.update(chunk)
        found.append(Section(sha.hexdigest(), len(stream()), stream, _catalog({key: entry})))
    return found


def join(ranks: Sequence[Sequence[Section]]) -> Stream:
    """Return the state of a process group."""
    distinct: dict[str, tuple[Section, list[int]]] = {}
    for rank, own in enumerate(ranks):
        for section in own:
            distinct.setdefault(section.digest, (section, []))[1].append(rank)
    if not distinct:
        return Stream.of()
    index = pickle.dumps((len(ranks), [(section.size, holders) for section, holders in distinct.values()]))
    head, parts = GROUP + len(index).to_bytes(8, "little") + index, [section for section, _ in distinct.values()]
    starts = itertools.accumulate((section.size for section in parts), initial=len(head))
    averages = [each for s, start in zip(parts, starts) for each in catalog.shifted(s.averages or [], start)]
    return Stream.of(head, *(section.open() for section in parts), catalog.encode(averages))


def _sections_of(stream: Stream, rank: int, ranks: int) -> Iterator[Stream]:
    saved, index = plain.loads(stream.read(int.from_bytes(stream.read(8), "little")))
    for size, holders in index:
        section = stream.part(size)
        if (rank if saved == ranks else 0) in holders:
            yield section
        section.drain()


def encode(entries: dict[str, Entry]) -> Stream:
    """Return an archive. The arrays must not change until it has been consumed."""
    arrays = [array for entry in entries.values() for array in entry.arrays]
    if not arrays:
        return Stream.of(pickle.dumps({key: e.skeleton for key, e in entries.items()}) if entries else b"")
    return Stream.of(_head(entries), *map(_encode_array, arrays), catalog.encode(_catalog(entries)))


def _head(entries: dict[str, Entry]) -> bytes:
    index = pickle.dumps(
        {key: (e.skeleton, [(str(a.dtype), tuple(a.shape)) for a in e.arrays]) for key, e in entries.items()}
    )
    return MAGIC + len(index).to_bytes(8, "little") + index


def _catalog(entries: dict[str, Entry]) -> catalog.Catalog:
    if not any(entry.averages for entry in entries.values()):
        return []  # without pickling the index again
    found: catalog.Catalog = []
    at = len(_head(entries))
    for key, entry in entries.items():
        sizes = (math.prod(array.shape) * _item_size(array) for array in entry.arrays)
        *offsets, at = itertools.accumulate(sizes, initial=at)
        found += catalog.describe(key, entry.averages or {}, entry.arrays, offsets)
    return found


def decode(stream: Stream, rank: int = 0, ranks: int = 1) -> dict[str, Entry]:
    """Read an archive. Of a group's state, read that of one rank, or of rank 0 if the group had another size."""
    start = stream.read(min(len(MAGIC), len(stream)))
    if start == GROUP:
        return {key: entry for section in _sections_of(stream, rank, ranks) for key, entry in decode(section).items()}
    if start != MAGIC:
        skeletons = plain.loads(b"".join([start, *stream])) if start else {}
        return {key: Entry(skeleton, []) for key, skeleton in skeletons.items()}
    index = plain.loads(stream.read(int.from_bytes(stream.read(8), "little")))
    arrays = {key: [_decode_array(stream, *spec) for spec in specs] for key, (_, specs) in index.items()}
    averages = catalog.decode(stream.read(len(stream)))
    return {key: Entry(skeleton, arrays[key], averages.get(key)) for key, (skeleton, _) in index.items()}


def map_leaves(change: Callable[[Any], Any], value: Any) -> Any:
    """Copy nested containers, and change the other values."""
    if type(value) in (list, tuple):
        return type(value)(map_leaves(change, item) for item in value)
    if type(value) in (dict, OrderedDict):
        mapped = copy.copy(value)  # the state_dict of a module has attributes
        mapped.update((key, map_leaves(change, item)) for key, item in value.items())
        return mapped
    return change(value)


def _is_large(value: Any) -> bool:
    if type(value) is np.ndarray:
        return value.size >= LARGE and value.dtype.kind in NUMERIC
    torch = sys.modules.get("torch")
    if torch is None or type(value) not in (torch.Tensor, torch.nn.Parameter):
        return False
    special = value.layout != torch.strided or value.is_quantized or value.is_meta or value.is_conj() or value.is_neg()
    return value.numel() >= LARGE and not special


def _item_size(array: Any) -> int:
    return int(array.itemsize if isinstance(array, np.ndarray) else array.element_size())


def bytes_of(array: Any) -> memoryview:
    """Return the elements of an array: its own memory if it is contiguous and on the CPU, or else a copy."""
    if isinstance(array, np.ndarray):
        return np.ascontiguousarray(array).reshape(-1).view(np.uint8).data
    import torch

    dense = array.detach().cpu().contiguous()
    flat = dense.as_strided((dense.numel(),), (1,))  # a single element is contiguous with any stride
    return memoryview(flat.view(torch.uint8).numpy())


def _encode_array(array: Any) -> Stream:
    size, step = math.prod(array.shape), CHUNK // _item_size(array)
    parts = (view for start in range(0, size, step) for view in views(array, start, min(start + step, size)))
    return Stream(size * _item_size(array), map(bytes_of, parts))


def _decode_array(stream: Stream, dtype: str, shape: tuple[int, ...]) -> Any:
    library: Any = np
    if dtype.startswith("torch."):
        import torch

        library, options = torch, {"dtype": vars(torch).get(dtype.partition(".")[2]), "device": "cpu"}
        known = isinstance(options["dtype"], torch.dtype) and not dtype.startswith("torch.q")
    else:
        options, known = {"dtype": dtype}, np.dtype(dtype).kind in NUMERIC
    if not known:
        raise ValueError(f"an array has the type {dtype}, which is not numeric")
    if math.prod(map(int, shape)) * _item_size(library.empty(0, **options)) > len(stream):
        raise ValueError(f"truncated: {len(stream)} bytes are left for {dtype} of shape {shape}")
    array = library.empty(shape, **options)
    stream.fill(bytes_of(array))
    return array
