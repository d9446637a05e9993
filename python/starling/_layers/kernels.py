"""Gives absent weights to kernels that are called from outside PyTorch.

An absent tensor has no address on its device, since a library might keep that. These functions only launch a kernel.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .._hooks.patches import around
from .absent import resolved


def axolotl(module: Any) -> None:
    """Patch axolotl.kernels.quantize, which axolotl uses for QLoRA by default."""
    if hasattr(module, "_ctypes_nf4_dequant"):
        around(module, "_ctypes_nf4_dequant", _with_values)


def _with_values(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
    return original(*map(resolved, args), **options)
