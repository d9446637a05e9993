"""Brings the tensors that a check or an update needs to the host."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

import torch

from .transfers import Pair, Transfers, is_queued


def fetch(tensors: Sequence[torch.Tensor], read: Callable[[Iterable[Pair]], None] | None = None) -> list[torch.Tensor]:
    """Return the tensors that are on the host, and copies of the others, with the waits of one Transfers.read.

    Only the model's own read adds its wait to the step time. The default is for checks at the start of a run, and for
    copies that follow an exchange, which find the device idle.
    """
    copies = [torch.empty(t.shape, dtype=t.dtype, device="cpu") if is_queued(t) else t for t in tensors]
    if pairs := [(copy, t) for copy, t in zip(copies, tensors) if copy is not t]:
        (read or Transfers().read)(pairs)
    return copies
