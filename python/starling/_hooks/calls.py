"""Intercepts the calls of modules, and tells what PyTorch is doing around one."""

from __future__ import annotations

import functools
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Any

import torch

from .hook import Hook

CALL = Hook("divide the calls of a model", "each peer computes all rows; use a tested version of PyTorch, or --loss")

_TORCH: Any = torch  # its stubs lack what is private, and in old versions the compiler
_COMPILER = _TORCH.compiler if hasattr(getattr(torch, "compiler", None), "is_compiling") else _TORCH._utils

if TYPE_CHECKING:
    FunctionMode = nullcontext[Any]
else:
    FunctionMode = torch.overrides.TorchFunctionMode  # a context that gets each call of PyTorch's functions

Handler = Callable[[Callable[..., Any], Any, tuple[Any, ...], dict[str, Any]], Any]


def is_supported() -> bool:
    """Report whether PyTorch has version 2.1 or a later one."""
    return hasattr(torch, "compiler")


class Interception:
    """Passes each call of a module to a handler, with the function that would have made it.

    A global forward hook could not replace the call, and torch.compile would have to trace it.
    """

    def __init__(self, handler: Handler) -> None:
        self.is_paused = False
        self.works = False
        self._original = original = torch.nn.Module.__call__
        with CALL.guard():
            is_compiling()
            _is_transformed()
            is_plain_backward()

            @functools.wraps(original)
            def call(module: Any, /, *args: Any, **options: Any) -> Any:
                if is_compiling() or self.is_paused or _is_transformed():
                    return original(module, *args, **options)
                return handler(original, module, args, options)

            self._replacement = torch.nn.Module.__call__ = call
            self.works = True

    def end(self) -> None:
        """Leave all further calls alone."""
        self.is_paused = True
        if self.works and torch.nn.Module.__call__ is self._replacement:
            torch.nn.Module.__call__ = self._original


def is_compiling() -> bool:
    """Report whether torch.compile is tracing the caller. That is public since version 2.3."""
    return bool(_COMPILER.is_compiling())


def _is_transformed() -> bool:
    """Report whether PyTorch traces or vectorises the current code, or repeats it for a backward pass."""
    return bool(_TORCH._C._are_functorch_transforms_active() or _TORCH._C._is_tracing() or is_in_backward())


def is_in_backward() -> bool:
    """Report whether this thread is running a backward pass."""
    return bool(_TORCH._C._current_graph_task_id() != -1)


def is_checkpointed() -> bool:
    """Report whether something takes the tensors that autograd saves, and may demand the same ones again."""
    try:
        with torch.autograd.graph.disable_saved_tensors_hooks(""):
            return False
    except RuntimeError:
        return True


def is_plain_backward() -> bool:
    """Report whether the current backward pass adds to the gradients of all leaves, unlike torch.autograd.grad."""
    return bool(_TORCH.autograd._is_checkpoint_valid())


def eagerly() -> AbstractContextManager[Any]:
    """Return a context in which compiled modules run as they are written. PyTorch has that since version 2.6."""
    stance = getattr(_TORCH.compiler, "set_stance", None)
    context: AbstractContextManager[Any] = stance("force_eager") if stance else nullcontext()
    return context


def make_parameter(tensor: Any) -> None:
    """Turn a plain tensor that an optimizer trains into a Parameter, in place."""
    if type(tensor) is torch.Tensor:
        tensor.__class__ = torch.nn.Parameter
