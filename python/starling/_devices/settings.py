"""Settings of an optimizer, which may be tensors. A compiled or captured step refers to the memory of those."""

from __future__ import annotations

from typing import Any


def is_tensor(value: Any) -> bool:
    """Report whether a setting is a tensor."""
    return hasattr(value, "copy_")


def copy_of(value: Any) -> Any:
    """Return a setting as it is now."""
    return value.clone() if is_tensor(value) else value


def assign(group: dict[str, Any], key: str, value: Any) -> None:
    """Change a setting of a parameter group. A tensor stays the same object."""
    if not is_tensor(group[key]):
        group[key] = value
    elif is_tensor(value):
        group[key].data.copy_(value)
    else:
        group[key].data.fill_(value)
