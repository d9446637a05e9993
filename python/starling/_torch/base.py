"""Hashes the frozen base of a model, which the agent never receives."""

from __future__ import annotations

import hashlib
import json
import math
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import torch

from .._agent.spans import views
from .._devices.shards import gathered, is_sharded
from .._layers.absent import resolved

CHUNK = 1 << 18  # elements that are converted at a time
STRIDE = 17  # between the elements in the hash of the float16 copy
SCALE_BINS = 8  # in each factor of two
MAX_LISTED = 3000  # tensors of a model that fit in a handshake, with long names
MAX_ELEMENTS = 2**31 - 1

Chunks = Callable[[Any], Iterator[torch.Tensor]]


def chunks(t: Any) -> Iterator[torch.Tensor]:
    """Yield the elements of t in row-major order. Of a quantised tensor, yield the packed values and the scales."""
    if is_sharded(t):
        yield from chunks(gathered(t))
    elif hasattr(t, "__tensor_flatten__"):  # torchao, quanto
        for name in t.__tensor_flatten__()[0]:
            yield from chunks(getattr(t, name))
    elif t.is_quantized:
        yield from chunks(t.dequantize())
    elif not t.is_meta:  # an offloaded layer has only a shape
        values = resolved(t.data)
        for start in range(0, t.numel(), CHUNK):
            yield from views(values, start, min(start + CHUNK, t.numel()))
        if getattr(t, "quant_state", None) is not None:  # bitsandbytes, 4 bits
            yield from chunks(t.quant_state.absmax)


def digest(parts: Iterator[torch.Tensor]) -> str:
    """Return the hash that the agent computes for a frozen tensor (docs/reference/TRAINER.md)."""
    sha = hashlib.sha256()
    for part in parts:
        flat = part.cpu().contiguous().reshape(-1)
        rounds = flat.is_floating_point() and flat.element_size() > 1
        values = flat.to(torch.bfloat16) if rounds else flat.view(torch.uint8)
        sha.update(values.float().numpy().astype("<f4", copy=False))
    return sha.hexdigest()[:32]


def identify(tensors: Mapping[str, Any], read: Chunks, declared: int) -> dict[str, Any]:
    """Return the fields of attach by which a base and its float16 copy are recognised. It reads each tensor once."""
    half = hashlib.sha256()
    entries = _entries(tensors, lambda t: _sampled(read(t), half.update))
    is_half = any(t.dtype == torch.float16 for t in tensors.values())
    hashes = {"half_hash": half.hexdigest()[:16], "packed_hash": _packed_hash(tensors, entries)}
    return {"base": _abridged(entries, declared), **hashes, "is_half": is_half} if tensors else {}


def _packed_hash(tensors: Mapping[str, Any], entries: list[dict[str, Any]]) -> str:
    """Hash a base with double quantisation, whose scales are rounded around a mean that differs between GPUs.

    Of those scales it covers only the mean, to about a tenth. The packed values do not depend on them.
    """
    states = [getattr(t, "quant_state", None) for t in tensors.values()]
    if not any(getattr(state, "nested", False) for state in states):
        return ""
    sha = hashlib.sha256()
    for t, state, entry in zip(tensors.values(), states, entries):
        if getattr(state, "nested", False):
            scale = round(SCALE_BINS * math.log2(float(state.offset) + 1e-30))  # type: ignore[union-attr]
            sha.update(resolved(t.data).cpu().contiguous().view(torch.uint8).numpy())
            entry = {**entry, "hash": scale}
        sha.update(json.dumps(entry).encode())
    return sha.hexdigest()[:32]


def _sampled(parts: Iterator[torch.Tensor], update: Callable[[Any], None]) -> Iterator[torch.Tensor]:
    """Yield the parts on the host, and hash some elements as a float16 copy of them would round to bfloat16."""
    start = 0
    for part in parts:
        flat = part.cpu().reshape(-1)
        values, start = flat[start::STRIDE], (start - len(flat)) % STRIDE
        if values.is_floating_point() and values.element_size() > 1:
            values = values.half().bfloat16()
        update(values.float().numpy().astype("<f4"))
        yield flat


def describe(tensors: Mapping[str, Any], read: Chunks, declared: int) -> list[dict[str, Any]]:
    """Return the base field of attach."""
    return _abridged(_entries(tensors, read), declared)


def _entries(tensors: Mapping[str, Any], read: Chunks) -> list[dict[str, Any]]:
    return [{"name": name, "shape": list(t.shape), "hash": digest(read(t))} for name, t in tensors.items()]


def _abridged(entries: list[dict[str, Any]], declared: int) -> list[dict[str, Any]]:
    """Turn a base that exceeds the limits of a handshake into one entry."""
    fits = declared + len(entries) <= MAX_LISTED and all(math.prod(e["shape"]) <= MAX_ELEMENTS for e in entries)
    if fits or not entries:
        return entries
    return [{"name": "(base)", "shape": [], "hash": hashlib.sha256(json.dumps(entries).encode()).hexdigest()[:32]}]
