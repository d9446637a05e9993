"""Writes small PyTorch tensors into notes."""

from __future__ import annotations

from typing import Any

import torch

MAX_ELEMENTS = 1 << 14


def encode(value: Any) -> Any:
    """Return None, a tensor or nested tuples of those as JSON. Anything else stays, and json refuses it."""
    if isinstance(value, (tuple, list)):
        return [encode(part) for part in value]
    if isinstance(value, torch.Tensor) and value.numel() <= MAX_ELEMENTS:
        return {"dtype": str(value.dtype).removeprefix("torch."), "values": value.tolist()}
    return value


def decode(note: Any, device: Any) -> Any:
    """Undo encode."""
    if isinstance(note, list):
        return tuple(decode(part, device) for part in note)
    return None if note is None else torch.tensor(note["values"], dtype=vars(torch)[note["dtype"]], device=device)
