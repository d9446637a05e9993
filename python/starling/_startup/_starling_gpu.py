"""Keeps a script on the GPU that the launcher has given to its peer. Scripts and accelerate often ask for GPU 0.

sitecustomize imports this as a top-level module in every Python process, so it imports little.
"""

from __future__ import annotations

import os
import sys
from typing import Any

VARIABLE = "CUDA_VISIBLE_DEVICES"
NO_GPU = ("", "-1")  # a script may hide its GPU from a helper


def keep(gpu: str) -> None:
    """Undo a change of the variable by a parent process, and ignore later ones."""
    store: Any = type(os.environ).__setitem__

    def store_own(environment: Any, name: str, value: str) -> None:
        if environment is os.environ and name == VARIABLE and value not in (*NO_GPU, gpu):
            print(f"starling: this peer keeps GPU {gpu}, and ignores {VARIABLE}={value}", file=sys.stderr)
            value = gpu
        store(environment, name, value)

    setattr(type(os.environ), "__setitem__", store_own)  # noqa: B010 (a type checker forbids assigning a method)
    os.environ[VARIABLE] = os.environ.get(VARIABLE, gpu)
