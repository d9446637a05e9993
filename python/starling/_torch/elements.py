"""Copies elements between a module's tensors and the agent's memory."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, cast

import torch

from .._devices.transfers import Pair, Transfers, is_queued

Copy = Callable[[torch.Tensor, torch.Tensor], None]


def copy(to: torch.Tensor, value: torch.Tensor) -> None:
    """Copy one tensor, also to one that is expanded or was made in inference mode."""
    to, value = writable(to, value)
    if to.is_inference():
        with cast(Any, torch).inference_mode():
            to.copy_(value)
    else:
        to.copy_(value)


def copy_out(copies: Iterable[Pair], transfers: Transfers, single: Copy) -> None:
    """Copy the sources that are on a device together, and the others with single."""
    together = []
    for to, value in copies:
        if is_queued(value) and not to.is_inference():
            together.append((to, value))
        else:
            single(to, value)
    if together:  # otherwise the deferred values can wait
        transfers.read(together)


def copy_in(copies: Iterable[Pair], transfers: Transfers, single: Copy) -> None:
    """Copy to the targets that are on a device together, and to the others with single."""
    together = []
    for to, value in copies:
        if is_queued(to) and not to.is_inference():
            together.append(writable(to, value))
        else:
            single(to, value)
    transfers.write(together)


def writable(to: torch.Tensor, value: torch.Tensor) -> Pair:
    """Narrow a copy to an expanded tensor, which has one element for a whole axis."""
    for axis, stride in enumerate(to.stride()):
        if stride == 0 and to.shape == value.shape:
            to, value = to.narrow(axis, 0, 1), value.narrow(axis, 0, 1)
    return to, value
