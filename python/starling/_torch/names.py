"""Gives tensors the names that they have without the wrappers that run a model on several devices."""

from __future__ import annotations

from collections.abc import Mapping
from fnmatch import filter as matching
from typing import Any

from torch import nn

from .pretrained import plain_name

_PARALLEL = nn.parallel.DistributedDataParallel, nn.DataParallel
_INNER = {"DeepSpeedEngine": "module", "_FabricModule": "_forward_module"}  # by class; torch.compile has _orig_mod


def entry(table: Any, key: str) -> Any:
    """Return a parameter, buffer or child from a module's table, or None. Those of TorchScript lack the method get."""
    return table[key] if key in table else None  # noqa: SIM401


def unwrapped(module: Any) -> Any:
    """Return the module without wrappers at any depth. A layer that contains one is replaced by a shallow copy."""
    key = "module" if isinstance(module, _PARALLEL) else _INNER.get(type(module).__name__, "_orig_mod")
    inner = entry(module._modules, key)
    if inner is not None:
        return unwrapped(inner)
    children = {key: child if child is None else unwrapped(child) for key, child in module._modules.items()}
    if all(children[key] is child for key, child in module._modules.items()):
        return module
    twin = object.__new__(type(module))
    vars(twin).update(vars(module), _modules=children)
    return twin


def as_released(module: Any) -> Any:
    """Return the module without the one wrapper that version 0.1.0 removed from its names."""
    return module.module if isinstance(module, nn.parallel.DistributedDataParallel) else module


def differ(module: nn.Module) -> bool:
    """Report whether version 0.1.0 gave the tensors other names."""
    return _names(as_released(module)) != _names(unwrapped(module))


def need_wrappers(module: nn.Module, policies: Mapping[str, str] | None) -> bool:
    """Report whether policies were written for the names of version 0.1.0, such as "module.head.*"."""
    if not policies or not differ(module):
        return False
    then, now = ([len(matching(_names(m), p)) for p in policies] for m in (as_released(module), unwrapped(module)))
    return all(then) and then != now


def _names(module: nn.Module) -> list[str]:
    return [plain_name(name) for name, _ in (*module.named_parameters(), *module.named_buffers())]
