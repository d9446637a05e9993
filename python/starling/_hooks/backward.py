"""Calls a function when a backward pass has returned, because a plain loop clips its gradients right after that.

The callbacks of autograd come too early under reentrant checkpointing, which runs one backward pass inside another.
"""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

import torch

from .hook import Hook

BACKWARD = Hook("follow the script's backward passes", "this peer does not share its batches")


def follow(after: Callable[[], None], before: Callable[[Any], None] | None = None) -> Callable[[], None] | None:
    """Call functions around each outermost backward pass. Return a function that undoes this, or None on failure.

    before gets the tensors that are differentiated.
    """
    with BACKWARD.guard():
        original = torch.autograd.backward
        depth = 0

        @functools.wraps(original, updated=())  # torch.compiler.disable would skip a wrapper with its own attributes
        def backward(*args: Any, **options: Any) -> None:
            nonlocal depth
            if before and not depth:
                before(args[0] if args else options.get("tensors"))
            depth += 1
            try:
                original(*args, **options)
            finally:
                depth -= 1
            if not depth:
                after()

        def undo() -> None:
            if torch.autograd.backward is replacement:
                torch.autograd.backward = original

        replacement = torch.compiler.disable(backward) if hasattr(torch, "compiler") else backward
        torch.autograd.backward = replacement
        return undo
    return None
