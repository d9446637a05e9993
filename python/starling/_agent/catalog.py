"""The catalog at the end of a saved state, which tells `starling model export` where averaged models lie in it.

docs/reference/TRAINER.md describes the format. The fields entry and array let the package read it back.
"""

from __future__ import annotations

import json
import re
from typing import Any

END = b"\0starling averages 1\n"

Catalog = list[dict[str, Any]]
Averages = dict[str, dict[str, int]]  # by label and tensor name: the index among the arrays of an entry


def describe(key: str, averages: Averages, arrays: list[Any], offsets: list[int]) -> Catalog:
    """List the averages of an entry. A label that is empty or begins with a dot continues the entry's name."""

    def place(i: int) -> dict[str, Any]:
        name = str(arrays[i].dtype).removeprefix("torch.")
        dtype = re.sub(r"^(b?f|i|u)[a-z]*(?=\d+$)", r"\1", name).upper()  # bfloat16 is BF16, and bool is BOOL
        return {"dtype": dtype, "shape": list(arrays[i].shape), "offset": offsets[i], "array": i}

    return [
        {
            "name": key.rpartition(" (")[0] + label if label[:1] in ("", ".") else label,
            "entry": key,
            "tensors": {name: place(i) for name, i in indexes.items()},
        }
        for label, indexes in averages.items()
    ]


def shifted(catalog: Catalog, start: int) -> Catalog:
    """Return the catalog of an archive that begins at byte start of the state."""
    return [
        {**each, "tensors": {name: {**t, "offset": t["offset"] + start} for name, t in each["tensors"].items()}}
        for each in catalog
    ]


def encode(catalog: Catalog) -> bytes:
    """Return the bytes that end the state. There are none if it holds no average."""
    text = json.dumps(catalog).encode()
    return text + len(text).to_bytes(8, "little") + END if catalog else b""


def decode(data: bytes) -> dict[str, Averages]:
    """Return the averages of each entry."""
    found: dict[str, Averages] = {}
    for each in json.loads(data[: -len(END) - 8]) if data.endswith(END) else ():
        found.setdefault(each["entry"], {})[each["name"]] = {name: t["array"] for name, t in each["tensors"].items()}
    return found
