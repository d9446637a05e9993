"""The header of a safetensors file."""

from __future__ import annotations

import json
import math
import struct
from collections.abc import Iterable, Iterator, Sequence

Entry = tuple[str, Sequence[int], str]  # name, shape and type


def width(dtype: str) -> int:
    """Return the bytes of one element."""
    return 1 if dtype == "BOOL" else int(dtype.lstrip("BFIU")) // 8


def header(tensors: Iterable[Entry]) -> bytes:
    """Return what precedes the values. It is padded, so that tensors are aligned if the widest types come first."""
    entries, end = {}, 0
    for name, shape, dtype in tensors:
        start, end = end, end + math.prod(shape) * width(dtype)
        entries[name] = {"dtype": dtype, "shape": list(shape), "data_offsets": [start, end]}
    text = json.dumps(entries).encode()
    text += b" " * (-len(text) % 8)
    return struct.pack("<Q", len(text)) + text


def read(file: bytes) -> Iterator[tuple[Entry, memoryview]]:
    """Yield the tensors of a file that the agent has validated, with their values."""
    end = 8 + struct.unpack_from("<Q", file)[0]
    for name, entry in json.loads(file[8:end]).items():
        if name != "__metadata__":
            start, stop = entry["data_offsets"]
            yield (name, entry["shape"], entry["dtype"]), memoryview(file)[end + start : end + stop]
