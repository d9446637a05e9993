"""Finds the values of layers that accelerate has offloaded to the host or to a disk, as with device_map="auto"."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from torch import nn

from .pretrained import plain_name


def loaders(module: nn.Module) -> dict[str, Callable[[], Any]]:
    """Return a function that loads each such tensor, by name. The module itself has only its shape."""
    found: dict[str, Callable[[], Any]] = {}
    for prefix, owner in module.named_modules():
        outer = getattr(owner, "_hf_hook", None)
        for hook in getattr(outer, "hooks", [outer]):
            if getattr(hook, "offload", False):
                deep = hook.place_submodules
                for key, t in *owner.named_parameters(recurse=deep), *owner.named_buffers(recurse=deep):
                    if t.is_meta:
                        found[plain_name(f"{prefix}.{key}" if prefix else key)] = partial(_load, hook, key, t.dtype)
    return found


def _load(hook: Any, key: str, dtype: Any) -> Any:
    value = hook.weights_map[key]
    return value.to(dtype) if value.is_floating_point() else value  # as in a forward pass
