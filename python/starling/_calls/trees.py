"""Takes the arguments or the output of a call apart, and puts them together with other values."""

from __future__ import annotations

import copy
import dataclasses
import enum
from collections.abc import Hashable, Iterator, MutableMapping
from typing import Any

import torch

PLAIN = (type(None), bool, int, float, str, bytes, enum.Enum, torch.dtype, torch.device, torch.Size, slice, range)


def is_dense(value: Any) -> bool:
    """Report whether a value is an ordinary tensor."""
    is_tensor = type(value) is torch.Tensor or type(value) is torch.nn.Parameter
    return is_tensor and value.layout == torch.strided and not (value.is_nested or value.is_quantized or value.is_meta)


def is_plain(value: Any) -> bool:
    """Report whether a value is a number, a text or the like, or a column of those."""
    return isinstance(value, PLAIN) or is_column(value)


def is_column(value: Any) -> bool:
    """Report whether a value may have one number, text or the like for each row.

    A DataLoader collates texts into a tuple. A tuple of numbers is more likely a shape.
    """
    if type(value) is tuple:
        return bool(value) and all(isinstance(item, str) for item in value)
    return type(value) is list and all(isinstance(item, PLAIN) for item in value)


def _items(value: Any) -> list[tuple[Any, Any]] | None:
    """Return the keys and values in a container, or None for a leaf."""
    if isinstance(value, torch.Tensor) or is_plain(value):
        return None
    if isinstance(value, (list, tuple)):
        return list(enumerate(value))
    if isinstance(value, MutableMapping):
        return list(value.items())
    if dataclasses.is_dataclass(value) and not isinstance(value, (type, torch.nn.Module)):
        return [(field.name, getattr(value, field.name)) for field in dataclasses.fields(value)]
    return None


def flatten(value: Any, leaves: list[Any]) -> Hashable:
    """Append the leaves of a value to a list, and return a description of its containers."""
    items = _items(value)
    if items is None:
        leaves.append(value)
        return None
    return type(value), *((key, flatten(item, leaves)) for key, item in items)


def leaves_of(value: Any) -> list[Any]:
    """Return the leaves of a value."""
    leaves: list[Any] = []
    flatten(value, leaves)
    return leaves


def rebuild(template: Any, leaves: Iterator[Any]) -> Any:
    """Return a copy of a template's containers with other leaves."""
    items = _items(template)
    if items is None:
        return next(leaves)
    values = [rebuild(item, leaves) for _, item in items]
    if isinstance(template, (list, tuple)):
        return type(template)(*values) if hasattr(template, "_fields") else type(template)(values)
    result = copy.copy(template)
    for (key, _), value in zip(items, values):
        if isinstance(result, MutableMapping):
            result[key] = value
        else:
            object.__setattr__(result, key, value)  # it may be frozen
    return result


def emptied(value: Any) -> Any:
    """Return a template that keeps no tensor alive."""
    nothing = torch.empty(0, device="cpu")
    return rebuild(value, (nothing if isinstance(leaf, torch.Tensor) else leaf for leaf in leaves_of(value)))
