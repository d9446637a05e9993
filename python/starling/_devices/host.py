"""Brings the tensors that a check or an update needs to the host."""

from __future__ import annotations

from collections.abc import Sequence

import torch

from .transfers import Transfers, is_queued


def fetch(tensors: Sequence[torch.Tensor]) -> list[torch.Tensor]:
    """Return the tensors that are on the host, and copies of the others, with the waits of one Transfers.read."""
    copies = [torch.empty(t.shape, dtype=t.dtype, device="cpu") if is_queued(t) else t for t in tensors]
    Transfers().read((copy, t) for copy, t in zip(copies, tensors) if copy is not t)
    return copies
