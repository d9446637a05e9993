"""The format of saved state, in which large arrays are written from and read into their own memory.

An archive is MAGIC, the length of the index (u64, little-endian), the index, and the elements of all arrays in
row-major order. The index is a pickle of {key: (skeleton, [(dtype, shape), ...])}. State without large arrays is only
a pickle of {key: skeleton}, which version 0.1.0 writes for all state. Module plain reads the pickles, so no code runs.
"""

from __future__ import annotations

import copy
import math
import pickle
import sys
from collections import OrderedDict
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np

from . import plain
from .model import Model
from .spans import views
from .stream import CHUNK, Stream

MAGIC = b"\0starling state 2\n"
REFERENCE = "\0starling array "  # followed by the array's index
LARGE = 1024  # elements
NUMERIC = "biufc"  # kinds of NumPy types that hold no pointers


class Entry(NamedTuple):
    """One state_dict: a skeleton from Model.dump, and the large arrays that it refers to."""

    skeleton: bytes
    arrays: list[Any]

    @classmethod
    def of(cls, state: dict[str, Any], model: Model) -> Entry:
        """Split a state_dict without copying its large arrays."""
        found: dict[int, tuple[int, Any]] = {}

        def extract(value: Any) -> Any:
            if not _is_large(value):
                return value
            index, _ = found.setdefault(id(value), (len(found), value))
            return f"{REFERENCE}{index}"

        skeleton = model.dump(_map_leaves(extract, state))
        return cls(skeleton, [array for _, array in found.values()])

    def load(self, model: Model) -> Any:
        """Return the state_dict."""

        def insert(value: Any) -> Any:
            if isinstance(value, str) and value.startswith(REFERENCE):
                return self.arrays[int(value[len(REFERENCE) :])]
            return value

        return _map_leaves(insert, model.load(self.skeleton))


def encode(entries: dict[str, Entry]) -> Stream:
    """Return an archive. The arrays must not change until it has been consumed."""
    arrays = [array for entry in entries.values() for array in entry.arrays]
    if not arrays:
        return Stream.of(pickle.dumps({key: e.skeleton for key, e in entries.items()}) if entries else b"")
    index = pickle.dumps(
        {key: (e.skeleton, [(str(a.dtype), tuple(a.shape)) for a in e.arrays]) for key, e in entries.items()}
    )
    return Stream.of(MAGIC, len(index).to_bytes(8, "little"), index, *map(_encode_array, arrays))


def decode(stream: Stream) -> dict[str, Entry]:
    """Read an archive."""
    start = stream.read(min(len(MAGIC), len(stream)))
    if start != MAGIC:
        skeletons = plain.loads(b"".join([start, *stream])) if start else {}
        return {key: Entry(skeleton, []) for key, skeleton in skeletons.items()}
    index = plain.loads(stream.read(int.from_bytes(stream.read(8), "little")))
    return {
        key: Entry(skeleton, [_decode_array(stream, dtype, shape) for dtype, shape in arrays])
        for key, (skeleton, arrays) in index.items()
    }


def _map_leaves(change: Callable[[Any], Any], value: Any) -> Any:
    if type(value) in (list, tuple):
        return type(value)(_map_leaves(change, item) for item in value)
    if type(value) in (dict, OrderedDict):
        mapped = copy.copy(value)  # the state_dict of a module has attributes
        mapped.update((key, _map_leaves(change, item)) for key, item in value.items())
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


def _bytes_of(array: Any) -> memoryview:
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
    return Stream(size * _item_size(array), map(_bytes_of, parts))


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
    stream.fill(_bytes_of(array))
    return array
