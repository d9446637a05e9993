"""What starling run changes in the libraries of a command that has no edits, whatever its framework.

_startup/sitecustomize.py lists the libraries. These modules run while one of those is being imported, so they import
PyTorch only inside their wrappers.
"""

from __future__ import annotations

from importlib import import_module
from types import ModuleType

from .._hooks.patches import PATCH


def patch(library: ModuleType, functions: list[str]) -> None:
    """Pass a module that was just imported to some functions, which are named by their paths below starling."""
    for name in functions:
        module, function = name.rsplit(".", 1)
        with PATCH.guard():
            getattr(import_module(f"..{module}", __name__), function)(library)
