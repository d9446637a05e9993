"""Makes torch.save write a subclass of int as a plain integer.

Pickle writes an instance of a subclass as a call, and torch.load with weights_only refuses even a call of int.
"""

from __future__ import annotations

import copy
import functools
import sys
from collections.abc import Callable
from typing import Any

from .hook import Hook

SAVE = Hook(
    "make torch.save write step numbers as plain integers",
    "torch.load may need weights_only=False, so save int(step) instead of step",
)


@functools.cache
def save_as_int(cls: type) -> None:
    """Replace the two functions that torch.save calls, once, if the script uses PyTorch."""
    if "torch" in sys.modules:
        with SAVE.guard():
            module = sys.modules["torch"].serialization
            for name in "_save", "_legacy_save":
                setattr(module, name, _converting(getattr(module, name), cls))


def _converting(save: Callable[..., Any], cls: type) -> Callable[..., Any]:
    @functools.wraps(save)
    def convert_and_save(value: Any, *args: Any, **options: Any) -> Any:
        with SAVE.guard():
            value = _convert(value, cls, {})
        return save(value, *args, **options)

    return convert_and_save


def _convert(value: Any, cls: type, seen: dict[int, Any]) -> Any:
    """Return value without instances of cls. Only the containers that hold one are copied."""
    if isinstance(value, cls):
        return int.__int__(value)  # type: ignore[arg-type]
    if not isinstance(value, dict) and type(value) not in (list, tuple, set):
        return value
    if id(value) not in seen:
        seen[id(value)] = value
        old = [part for pair in value.items() for part in pair] if isinstance(value, dict) else list(value)
        new = [_convert(part, cls, seen) for part in old]
        if any(a is not b for a, b in zip(old, new)):
            seen[id(value)] = _rebuild(value, new)
    return seen[id(value)]


def _rebuild(container: Any, parts: list[Any]) -> Any:
    if not isinstance(container, dict):
        return type(container)(parts)
    result = copy.copy(container)  # keeps attributes, such as the metadata of a state_dict
    result.clear()
    for key, value in zip(parts[::2], parts[1::2]):
        result[key] = value
    return result
