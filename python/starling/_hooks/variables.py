"""Lists the objects that a script can reach from the variables of the functions on its stack, and sets one."""

from __future__ import annotations

import ctypes
import inspect
import re
import sys
import traceback
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from types import FrameType, FunctionType, ModuleType
from typing import Any

from .hook import Hook

SEARCH = Hook(
    "search the script's variables",
    "averaged copies, accountants and schedulers start anew after a restart, so register them with mesh.state.add, "
    "and pass labels and vocabularies as facts",
)
MAX_DEPTH = 5  # attributes and indexes after a variable
MAX_ITEMS = 64  # of a container that is searched; a larger one holds data
MAX_OBJECTS = 10_000
PLAIN = (type(None), int, float, str, bytes, type, FunctionType, ModuleType)
MODULE_INTERNALS = re.compile(r"_(modules|parameters|buffers|non_persistent_buffers_set|\w*hooks\w*)")


def search(visit: Callable[[str, Any], bool], closures: bool = False) -> None:
    """Call visit once for each object, with the shortest expression for it. Its result says whether to look inside.

    closures adds the variables that functions have captured.
    """
    with SEARCH.guard():
        queue = deque((name, value, 0) for scope in _scopes() for name, value in list(scope.items()))
        seen: set[int] = set()
        while queue and len(seen) < MAX_OBJECTS:
            name, value, depth = queue.popleft()
            if closures and type(value) is FunctionType and id(value) not in seen:
                seen.add(id(value))
                queue.extend((f"{name}.{key}", part, depth) for key, part in _captured(value))
            # isinstance would read __class__, which runs the code of a lazy proxy.
            if id(value) in seen or issubclass(type(value), PLAIN) or name.startswith(("__", "@")):
                continue
            seen.add(id(value))
            if not is_ours(type(value).__module__) and visit(name, value) and depth < MAX_DEPTH:
                queue.extend((name + step, part, depth + 1) for step, part in _parts(value))


def attributes(value: Any) -> dict[str, Any]:
    """Return the attributes that an object stores, without running its code."""
    try:
        stored = object.__getattribute__(value, "__dict__")
    except (AttributeError, TypeError):
        return {}
    return stored if type(stored) is dict else {}


def _scopes() -> Iterator[Any]:
    """Yield the scopes of the stack, innermost first, and of an exception that has ended the script."""
    frames = [frame for frame, _ in traceback.walk_stack(sys._getframe())]
    frames += reversed([frame for frame, _ in traceback.walk_tb(getattr(sys, "last_traceback", None))])
    frames = [frame for frame in frames if not is_ours(frame.f_globals.get("__name__"))]
    yield from map(locals_of, frames)
    yield from {id(frame.f_globals): frame.f_globals for frame in frames}.values()
    yield vars(sys.modules["__main__"])


def locals_of(frame: FrameType) -> dict[str, Any]:
    """Return the variables of a frame.

    Before Python 3.13, a function's frame keeps the dict that f_locals fills, and with it objects that the script
    deletes later. So empty that dict, unless a debugger or the script, through locals(), uses it.
    """
    scope, code = frame.f_locals, frame.f_code
    unused = sys.getrefcount(scope) == 3 and sys.gettrace() is None  # the frame, scope and the argument refer to it
    found = dict(scope)
    if type(scope) is dict and code.co_flags & inspect.CO_OPTIMIZED and unused:
        for name in *code.co_varnames, *code.co_cellvars, *code.co_freevars:
            scope.pop(name, None)
    return found


def assign(frame: FrameType, name: str, value: Any) -> None:
    """Set a variable of a frame that is waiting for this call."""
    frame.f_locals[name] = value
    if sys.version_info < (3, 13):
        ctypes.pythonapi.PyFrame_LocalsToFast(ctypes.py_object(frame), 0)
        locals_of(frame)  # empties the frame's dict again


def is_ours(module: Any) -> bool:
    """Report whether the name of a module belongs to this package."""
    return str(module).partition(".")[0] == "starling"


def _captured(function: FunctionType) -> Iterator[tuple[str, Any]]:
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
        with suppress(ValueError):  # the variable has no value yet
            yield name, cell.cell_contents


def _parts(value: Any) -> list[tuple[str, Any]]:
    if type(value) in (list, tuple, dict):
        if len(value) > MAX_ITEMS:
            return []
        items = list(value.items() if type(value) is dict else enumerate(value))
        return [(f"[{key!r}]", item) for key, item in items if type(key) in (str, int)]
    stored = attributes(value)
    if isinstance(stored.get("_modules"), dict):  # the children of a PyTorch module
        children = stored["_modules"]
        stored = {**{key: item for key, item in stored.items() if not MODULE_INTERNALS.fullmatch(key)}, **children}
    return [(f"[{key}]" if key.isdigit() else f".{key}", item) for key, item in stored.items() if type(key) is str]
