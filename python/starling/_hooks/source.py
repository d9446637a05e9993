"""Reads the source of the loop that is calling this package, and of the script's functions that the loop calls."""

from __future__ import annotations

import ast
import inspect
import linecache
import re
import sys
import sysconfig
import traceback
from collections.abc import Iterator, Mapping
from types import CodeType, FrameType, FunctionType, MethodType
from typing import Any, NamedTuple

from .hook import Hook
from .variables import is_ours, locals_of

READ = Hook(
    "check what the script's loop counts",
    "the loop may skip steps, so pass skip=False to starling.steps or starling.epochs if it counts them itself",
)
LIBRARY = re.compile(rf"^{re.escape(sysconfig.get_path('stdlib'))}|\b(site|dist)-packages\b")


class Block(NamedTuple):
    """A loop or a function."""

    node: ast.For | ast.FunctionDef
    scope: ast.AST  # the innermost function that is or contains it, or its module
    file: str
    names: Mapping[str, Any]  # the values of its variables, as far as they are known


def calling_loop() -> Block | None:
    """Return the for statement that is asking for its next item, or None if it has no source."""
    for frame, line in _asking():
        scope: ast.AST = _parse(frame.f_code)
        for node in ast.walk(scope):  # outer nodes come first
            if isinstance(node, ast.FunctionDef) and node.lineno <= line <= (node.end_lineno or 0):
                scope = node
            if isinstance(node, ast.For) and node.lineno <= line <= (node.iter.end_lineno or 0):
                return Block(node, scope, frame.f_code.co_filename, {**frame.f_globals, **locals_of(frame)})
    return None


def calling_frame() -> FrameType | None:
    """Return the frame of that statement."""
    return next((frame for frame, _ in _asking()), None)


def _asking() -> Iterator[tuple[FrameType, int]]:
    for frame, line in _callers():
        is_wrapper = frame.f_code.co_flags & inspect.CO_GENERATOR or frame.f_code.co_name == "__next__"
        if not is_wrapper:  # such as a progress bar
            yield frame, line
            return


class Call(NamedTuple):
    """A running function or module, other than a generator."""

    file: str
    line: int
    scope: ast.AST
    loops: list[ast.For | ast.While]  # around the line, the innermost first
    names: Mapping[str, Any]


def stack(libraries: bool) -> Iterator[Call]:
    """Yield the callers of this package that have a source, the innermost first."""
    for frame, line in _callers():
        file = frame.f_code.co_filename
        is_wanted = libraries or not LIBRARY.search(file)
        if frame.f_code.co_flags & inspect.CO_GENERATOR or not is_wanted or not linecache.getlines(file):
            continue
        scope: ast.AST = _parse(frame.f_code)
        loops: list[ast.For | ast.While] = []
        for node in ast.walk(scope):
            if isinstance(node, (ast.FunctionDef, ast.For, ast.While)) and node.lineno <= line <= (
                node.end_lineno or 0
            ):
                scope, loops = (node, []) if isinstance(node, ast.FunctionDef) else (scope, [node, *loops])
        yield Call(file, line, scope, loops, {**frame.f_globals, **locals_of(frame)})


def calling_modules() -> list[str]:
    """Return the names of the modules on the stack."""
    return [str(frame.f_globals.get("__name__")) for frame, _ in _callers()]


def range_of(loop: ast.For | ast.While) -> ast.Call | None:
    """Return the call of range that a loop runs over, perhaps inside a progress bar."""
    node = loop.iter if isinstance(loop, ast.For) else None
    while isinstance(node, ast.Call) and node.args:
        name = ast.unparse(node.func).rpartition(".")[2]
        if name in ("range", "trange"):
            return node
        node = node.args[0] if name in ("tqdm", "track") else None
    return None


def iterations_left(loop: ast.For | ast.While, call: Call) -> int | None:
    """Count the iterations of a running loop over a range from the current one on, or return None."""
    numbers = range_of(loop)
    if numbers is None or not isinstance(loop, ast.For):
        return None
    calls = {ast.unparse(node.func) for arg in numbers.args for node in ast.walk(arg) if isinstance(node, ast.Call)}
    if calls - {"int", "len", "min", "max", "math.ceil"}:  # others may have an effect
        return None
    with READ.guard():
        current, *bounds = (eval(ast.unparse(node), dict(call.names)) for node in (loop.target, *numbers.args))
        whole = range(*bounds)
        return len(range(current, whole.stop, whole.step)) or None
    return None


def callee(call: ast.Call, caller: Block) -> Block | None:
    """Return the function of a call, if it is the script's own and can be found without running any code."""
    function = value_of(call.func, caller)
    owner = value_of(call.func.value, caller) if isinstance(call.func, ast.Attribute) else None
    if type(function) is MethodType:
        function, owner = function.__func__, function.__self__
    follows_clock = any(kind.__module__.startswith("torch.optim.") for kind in type(owner).__mro__)  # as schedulers do
    if type(function) is not FunctionType or follows_clock:
        return None
    function = inspect.unwrap(function)
    code = getattr(function, "__code__", None)
    if code is None or LIBRARY.search(code.co_filename) or is_ours(function.__module__):
        return None
    for node in ast.walk(_parse(code)):
        if isinstance(node, ast.FunctionDef) and [*node.decorator_list, node][0].lineno == code.co_firstlineno:
            return Block(node, node, code.co_filename, {**function.__globals__, "self": owner})
    return None


def value_of(node: ast.AST, block: Block) -> Any:
    """Return the stored value of a name or of its attributes and keys, or None."""
    if isinstance(node, ast.Attribute):
        return inspect.getattr_static(value_of(node.value, block), node.attr, None)
    if isinstance(node, ast.Subscript) and isinstance(node.slice, ast.Constant):
        owner = value_of(node.value, block)
        return owner.get(node.slice.value) if type(owner) is dict else None
    return block.names.get(node.id) if isinstance(node, ast.Name) else None


def is_zipping() -> bool:
    """Report whether a calling line pairs the items of several sequences, other than with step numbers."""
    lines = (linecache.getline(frame.f_code.co_filename, line) for frame, line in _callers())
    return any(re.search(r"\bzip\((?!(starling\.steps|range)\()", line) for line in lines)


def _callers() -> Iterator[tuple[FrameType, int]]:
    stack = traceback.walk_stack(sys._getframe())
    return ((frame, line or 0) for frame, line in stack if not is_ours(frame.f_globals.get("__name__")))


def _parse(code: CodeType) -> ast.Module:
    return ast.parse("".join(linecache.getlines(code.co_filename)))
