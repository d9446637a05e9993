"""The state of a paged optimizer of bitsandbytes. Its tensors claim to be on the host, but a GPU manages them."""

from __future__ import annotations

import sys
from typing import Any


def is_paged(tensor: Any) -> bool:
    """Report whether a tensor is one. Its views do not tell."""
    return bool(getattr(tensor, "is_paged", False))


def settled(tensor: Any) -> Any:
    """Return a tensor as soon as the host may touch it, which holds until the next kernel is launched.

    Under WSL, touching managed memory while any kernel may still run is a segmentation fault.
    """
    if is_paged(tensor):
        torch = sys.modules["torch"]
        backend: Any = getattr(torch, "accelerator", torch.cuda)  # from PyTorch 2.6 on
        backend.synchronize(tensor.page_deviceid)
    return tensor
