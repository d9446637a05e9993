"""Check that this Python has the packages that a script imports, without running the script.

The arguments are those of the user's command. The last line of the output is the result as JSON.
"""

from __future__ import annotations

import ast
import importlib.util
import json
import os
import platform
import sys
from collections.abc import Iterator
from pathlib import Path

OLDEST = (3, 9)
SHOWN = ("torch", "jax", "transformers")  # the packages whose versions are reported
# With one of these packages, a script attaches by itself or is told which lines to add.
WATCHED = {"torch", "transformers", "trl", "sentence_transformers", "lightning", "pytorch_lightning", "keras"}


class CheckError(Exception):
    """The script cannot run on this host."""


def local_files(folder: Path, module: str) -> list[Path]:
    """Return the files in folder that importing a module runs."""
    files: list[Path] = []
    for part in module.split("."):
        files += [folder / f"{part}.py", folder / part / "__init__.py"]
        folder /= part
    return [file for file in files if file.is_file()]


def imports(body: list[ast.stmt]) -> Iterator[tuple[int, str]]:
    """Yield the level and name of each import that is sure to run, which excludes those in functions and branches."""
    for node in body:
        if isinstance(node, ast.Import):
            yield from ((0, alias.name) for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield from ((node.level, f"{node.module or ''}.{alias.name}".lstrip(".")) for alias in node.names)
        elif isinstance(node, ast.If) and ast.unparse(node.test) == "__name__ == '__main__'":
            yield from imports(node.body)


def entry(arguments: list[str]) -> tuple[Path, list[Path]]:
    """Return the folder from which the command imports, and the files that it begins with."""
    for word, following in zip(arguments, [*arguments[1:], ""]):
        if word == "-c":
            break
        if word == "-m" and (files := local_files(Path(), following + ".__main__")):
            return Path(), files
        if word.endswith(".py") and "=" not in word:
            if not Path(word).is_file():
                raise CheckError(
                    f"it has no file {word}: give a path inside the project folder that no ignore file lists"
                )
            return Path(word).parent, [Path(word)]
    return Path(), []


def read_sources(folder: Path, files: list[Path], optional: bool = False) -> tuple[dict[str, Path], bytes]:
    """Follow the imports of the project. Return each other package with a file that imports it, and all text.

    With optional, the imports in functions and branches count too.
    """
    files = list(files)
    packages: dict[str, Path] = {}
    text = b""
    for file in files:  # the list grows
        source = file.read_bytes()
        text += source
        try:
            tree = ast.parse(source)
        except (SyntaxError, ValueError) as error:
            version = platform.python_version()
            raise CheckError(f"its Python {version} cannot read {file}: {error}: correct the file") from error
        statements = [node for node in ast.walk(tree) if isinstance(node, ast.stmt)] if optional else tree.body
        for level, module in imports(statements):
            found = local_files(file.absolute().parents[level - 1] if level else folder, module)
            files += [new for new in found if not any(map(new.samefile, files))]
            if not level and not found:
                packages.setdefault(module.partition(".")[0], file)
    return packages, text


def may_attach(folder: Path, files: list[Path]) -> bool:
    """Report whether any code that a script may import could join the run."""
    try:
        packages, text = read_sources(folder, files, optional=True)
    except (CheckError, OSError, IndexError):  # an import that may never run is broken
        return True
    return b"starling" in text or ("STARLING_ATTACH" in os.environ and bool(packages.keys() & WATCHED))


def versions() -> Iterator[str]:
    from importlib import metadata  # Python 3.7 lacks it, and must reach the check of the version

    yield f"Python {platform.python_version()}"
    for name in SHOWN:
        yield from (f"{name} {found.version}" for found in list(metadata.distributions(name=name))[:1])


def check(arguments: list[str]) -> dict[str, list[str]]:
    if sys.version_info < OLDEST:
        raise CheckError(f"its Python is {platform.python_version()}: name one from 3.9 on with --venv")
    folder, files = entry(arguments)
    packages, text = read_sources(folder, files)
    found = list(versions())  # before the project can hide a module
    sys.path.insert(0, str(folder))
    absent = {name for name in (*packages, "numpy") if name not in sys.modules and not importlib.util.find_spec(name)}
    missing = [f"{name} (for {packages.get(name, 'starling')})" for name in sorted(absent)]
    notes = []
    if not files:
        notes.append("the command names no script of the project, so its packages were not checked")
    elif not may_attach(folder, files):
        notes.append(f"{files[0]} does not mention starling, without which the peers share no model")
    if missing and "numpy" not in absent and b"sys.path" in text:
        notes.append(f"Python cannot import {', '.join(missing)}, unless the script adds it to sys.path")
        missing = []
    return {"found": found, "notes": notes, "missing": missing}


if __name__ == "__main__":
    try:
        print(json.dumps(check(sys.argv[1:])))
    except CheckError as problem:
        print(json.dumps({"error": str(problem)}))
