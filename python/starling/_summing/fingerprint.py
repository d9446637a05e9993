"""A few numbers by which peers tell, in every step, whether they divide the same batch."""

from __future__ import annotations

import math
import zlib
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Any, NamedTuple

import numpy as np
import torch

from .._devices.host import fetch

SLOTS = 16  # each field adds to one, so a host may have a further field
HASHES = 499  # two of these integers differ by more than the agent's tolerance
FLOATS = 1024  # that are read of a field
INTEGERS = 1 << 16  # likewise
IGNORED = -100  # the label of a token without a loss, such as padding
MAX_FIELDS = 32  # of a micro-batch
TOLERANCE = 1e-3  # that of the agent
MASK = "attention_mask"


class Fields(NamedTuple):
    """Says which fields of a loader's batches are the same at all peers, whatever random numbers those have."""

    are_all_fixed: bool = False
    fixed: tuple[str, ...] = ()

    def includes(self, path: str) -> bool:
        """Report whether a field is among them."""
        return self.are_all_fixed or path in self.fixed


def fields_of(first: Any, second: Any, is_random: bool) -> Fields:
    """Compare two batches of the same samples. is_random says that reading them has drawn random numbers.

    An augmentation may be too rare to show in one batch, so only labels and the like count beside one.
    """
    ours, theirs = dict(_tensors(first)), dict(_tensors(second))
    same = [path for path in ours if path in theirs and exact(ours[path]) == exact(theirs[path])]
    if not is_random and len(same) == len(ours):
        return Fields(are_all_fixed=True)
    return Fields(fixed=tuple(path for path in same if ours[path].dim() == 1 and not ours[path].is_floating_point()))


def of(items: Iterable[Any], fields: Fields) -> list[float]:
    """Describe the fixed fields of some micro-batches, without their padding. A slot of 0 is unknown."""
    batches = [{path: _sampled(t) for path, t in _tensors(item) if fields.includes(path)} for item in items]
    on_host = iter(fetch([tensor for batch in batches for tensor in batch.values()]))
    hashes: dict[int, int] = {}
    slots = [0.0] * SLOTS
    for number, batch in enumerate(batches):
        arrays = {path: _array(next(on_host)) for path in batch}
        for path, array in arrays.items():
            slot = _slot_of(path)
            if array.dtype.kind == "f":
                slots[slot] += _weighted(array) * (1 + number / len(batches))
            elif not path.endswith(MASK):
                hashes[slot] = zlib.crc32(_unpadded(array, arrays.get(_mask_of(path))), hashes.get(slot, 0))
    for slot, value in hashes.items():
        slots[slot] = 1 + value % HASHES  # it replaces the floats, which a host in half precision leaves out
    return [min(value, 1e30) for value in slots] if any(slots) else []


def of_call(leaves: list[Any]) -> list[float]:
    """Describe the arguments of a call."""
    slots = of([leaves], Fields(are_all_fixed=True)) or [0.0] * SLOTS
    numbers = [abs(leaf) for leaf in leaves if isinstance(leaf, float) and math.isfinite(leaf)]
    others = [leaf for leaf in leaves if isinstance(leaf, (int, str, list))]
    return [*slots, min(sum(numbers), 1e30), of_text(repr(others))]


def of_text(text: str) -> float:
    """Return a slot for a text."""
    return 1 + zlib.crc32(text.encode()) % HASHES


def size_of(tensors: list[Any]) -> float:
    """Return a slot for the values of some tensors, of which any may be None."""
    samples = fetch([_sampled(t).float() for t in tensors if t is not None and t.is_floating_point()])
    is_finite = all(np.isfinite(_array(sample)).all() for sample in samples)  # only some peers may have a loss scale
    return min(sum(_weighted(_array(sample)) for sample in samples), 1e30) if is_finite else 0


def are_same(a: list[float], b: list[float]) -> bool:
    """Compare two fingerprints, as audit.SameData does in the agent."""
    return all(not x or not y or math.isclose(x, y, rel_tol=TOLERANCE) for x, y in zip(a, b))


def exact(value: Any) -> int | None:
    """Return a hash of the tensors in a value, or None if it has none."""
    tensors = [_sampled(t.float() if t.is_floating_point() else t) for _, t in _tensors(value, keeps_half=True)]
    return zlib.crc32(b"".join(_array(t).tobytes() for t in fetch(tensors))) if tensors else None


def _tensors(value: Any, path: str = "", keeps_half: bool = False) -> Iterator[tuple[str, Any]]:
    """Yield the dense tensors in a micro-batch, with their paths. Hosts may differ in their half precision."""
    if type(value) is torch.Tensor:
        is_half = value.is_floating_point() and value.element_size() < 4
        is_plain = value.layout == torch.strided and not (value.is_complex() or value.is_nested or value.is_quantized)
        if is_plain and (keeps_half or not is_half):
            yield path, value
    elif isinstance(value, (Mapping, list, tuple)):
        items = value.items() if isinstance(value, Mapping) else enumerate(value)
        for _, (key, each) in zip(range(MAX_FIELDS), items):
            yield from _tensors(each, f"{path}/{key}", keeps_half)


def _sampled(tensor: Any) -> Any:
    limit = FLOATS if tensor.is_floating_point() else INTEGERS
    return tensor if tensor.numel() <= limit else tensor.flatten()[:: tensor.numel() // limit | 1]


def _array(tensor: Any) -> Any:
    return tensor.detach().numpy()


@lru_cache(256)
def _slot_of(path: str) -> int:
    return zlib.crc32(path.encode()) % SLOTS


@lru_cache(256)
def _mask_of(path: str) -> str:
    """Return the path of the mask that may belong to a field, such as /chosen_attention_mask to /chosen_input_ids."""
    return path[: -len("input_ids")] + MASK if path.endswith("input_ids") else f"{path.rpartition('/')[0]}/{MASK}"


def _unpadded(array: Any, mask: Any) -> Any:
    is_masked = mask is not None and mask.shape == array.shape
    values = array.astype(np.int64, copy=False)
    return values[mask != 0 if is_masked else values != IGNORED]


def _weighted(array: Any) -> float:
    """Return a sum of positive terms, whose relative error is therefore that of the values."""
    values = np.abs(array.ravel(), dtype=np.float64)
    values[~np.isfinite(values)] = 0
    return float(values @ weights(len(values)))


@lru_cache(64)
def weights(count: int) -> Any:
    """Return some numbers between 0 and 1 that differ widely."""
    return (np.arange(1, count + 1) * 0.618034 % 1) ** 4
