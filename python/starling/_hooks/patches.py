"""Wraps the functions and methods of libraries for the rest of the process, for the package _auto."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from .hook import Hook

PATCH = Hook(
    "patch a library for starling run",
    "its trainer may not attach, or all peers may upload; add MeshCallback, and test starling.speaks() before uploads",
)


def around(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Replace a function, method or property by a wrapper, which gets the original as its first argument."""
    with PATCH.guard():
        member = inspect.getattr_static(owner, name)
        if isinstance(member, property):
            setattr(owner, name, member.getter(_wrapped(member.fget, wrapper)))
        elif isinstance(member, (classmethod, staticmethod)):
            setattr(owner, name, type(member)(_wrapped(member.__func__, wrapper)))
        else:
            setattr(owner, name, _wrapped(getattr(owner, name), wrapper))


def _wrapped(original: Any, wrapper: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(original)
    def replacement(*args: Any, **options: Any) -> Any:
        return wrapper(original, *args, **options)

    return replacement


def by_name(function: Callable[..., Any], args: Sequence[Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """Return all arguments of a call as keyword arguments."""
    return {**dict(zip(inspect.signature(function).parameters, args)), **options}
