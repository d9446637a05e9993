"""Print the public names of the Python package in the given directory, in the format of surface.txt."""

import ast
import sys
from collections.abc import Iterator
from pathlib import Path


def arguments(name: str, args: ast.arguments) -> Iterator[str]:
    """List the arguments, their positions and their defaults."""
    for arg in args.args + args.kwonlyargs:
        if arg.arg != "self":
            yield f"{name} {arg.arg}"
    for position, arg in enumerate(args.posonlyargs + args.args):
        if arg.arg != "self":
            yield f"{name} {arg.arg} at {position}"
    for arg, default in [*zip(args.args[::-1], args.defaults[::-1]), *zip(args.kwonlyargs, args.kw_defaults)]:
        if default is not None:
            yield f"{name} {arg.arg} optional"


def names(body: list[ast.stmt], prefix: str) -> Iterator[str]:
    """List the classes, functions and exports of a module or class."""
    for node in body:
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
            yield from (f"{prefix}__all__ {name}" for name in ast.literal_eval(node.value))
        if not isinstance(node, (ast.ClassDef, ast.FunctionDef)):
            continue
        if node.name.startswith("_") and not node.name.endswith("__"):
            continue
        yield prefix + node.name
        if isinstance(node, ast.ClassDef):
            yield from names(node.body, f"{prefix}{node.name}.")
        else:
            yield from arguments(prefix + node.name, node.args)


for path in Path(sys.argv[1]).glob("*.py"):
    for line in names(ast.parse(path.read_bytes()).body, f"python {path.stem} "):
        print(line)
