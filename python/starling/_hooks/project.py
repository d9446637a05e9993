"""Reads the source of the user's project, to learn what a command will do later."""

from __future__ import annotations

import ast
import linecache
import os
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from .hook import Hook
from .source import LIBRARY, stack
from .variables import is_ours

SEARCH = Hook(
    "search the project's source",
    "layers that the script unfreezes need the policy average, and a script with edits may need --no-attach",
)
STARTUP = ("sitecustomize", "_starling_")  # the modules of _startup, which have no package
MAX_FILES = 500
MAX_BYTES = 1 << 20  # of each
IMPORT = re.compile(r"^[ \t]*(?:from +\.*([\w.]*) +)?import +\(?\s*([\w., ]+)|\s-m +([\w.]+)", re.MULTILINE)
CALLBACK = re.compile(r"on_\w+|train(ing)?_step")  # methods that a trainer calls


def text(command: str) -> str:
    """Return a command, the project's loaded modules, and all scripts and modules that those name."""
    texts: dict[Path, str] = {}
    with SEARCH.guard():
        pending = [*_loaded(), *_named(command, Path())]
        if command.startswith("make"):
            pending.append(Path("Makefile"))
        while pending and len(texts) < MAX_FILES:
            path = Path(os.path.abspath(pending.pop()))
            if path not in texts:
                with suppress(OSError), path.open(errors="replace") as file:
                    texts[path] = re.sub(r"(?m)^\s*#.*", "", file.read(MAX_BYTES))
                    pending.extend(_named(texts[path], path.parent))
    return "\n".join([command, *texts.values()])


def _loaded() -> Iterator[Path]:
    for name, module in list(sys.modules.items()):
        with suppress(AttributeError, KeyError, TypeError):  # a lazy module would load on getattr
            file = object.__getattribute__(module, "__dict__")["__file__"]
            if file.endswith(".py") and not LIBRARY.search(file) and not is_ours(name) and not name.startswith(STARTUP):
                yield Path(file)


def _named(source: str, folder: Path) -> Iterator[Path]:
    names = [word for word in re.findall(r"[\w./-]+", source) if word.endswith((".py", ".sh"))]
    for package, members, main in IMPORT.findall(source):
        for member in "", *re.findall(r"[\w.]+", members):
            stem = f"{package or main}.{member}".strip(".").replace(".", "/")
            names += [f"{stem}.py", f"{stem}/__init__.py"] if stem else []
    return (base / name for name in names for base in (folder, Path()))


def future() -> Iterator[ast.AST]:
    """Yield the nodes of the project that may run after the current call. It matches functions by their names."""
    with SEARCH.guard():
        functions: dict[str, list[ast.stmt]] = {}
        for path in _loaded():
            for node in ast.walk(ast.parse("".join(linecache.getlines(str(path))))):
                if isinstance(node, ast.FunctionDef):
                    functions.setdefault(node.name, []).extend(node.body)
        pending: list[ast.AST] = [node for name in functions if CALLBACK.fullmatch(name) for node in functions[name]]
        for call in stack(libraries=False):
            pending += call.loops
            pending += _after(call.scope, call.line)
        while pending:
            for node in ast.walk(pending.pop()):
                pending += functions.pop(getattr(node, "id", "") or getattr(node, "attr", ""), [])
                yield node


def _after(scope: ast.AST, line: int) -> Iterator[ast.stmt]:
    for node in ast.iter_child_nodes(scope):
        if isinstance(node, ast.stmt) and not isinstance(node, (ast.FunctionDef, ast.ClassDef)):
            yield from [node] if node.lineno > line else _after(node, line)
