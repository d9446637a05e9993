"""Finds the model of an optimizer among the modules that the script calls."""

from __future__ import annotations

from typing import Any

import torch
from torch import nn

from .._checks.watch import sample, sampled
from .._hooks.calls import is_compiling
from .._unedited import joining


class Calls:
    """Records the modules that run, between open and close."""

    def __init__(self) -> None:
        self._modules: dict[int, nn.Module] = {}  # in the order of their first calls, and so the outer ones first
        self._hook: Any = None
        self._marked: list[tuple[Any, Any]] = []  # parameters, and samples of their values

    def open(self) -> None:
        """Begin to record, unless that has begun."""
        if self._hook is None:
            self._hook = nn.modules.module.register_module_forward_pre_hook(self._record)

    def close(self) -> None:
        """Forget the modules."""
        if self._hook is not None:
            self._hook.remove()
        self._hook = None
        self._modules = {}
        self._marked = []

    def _record(self, module: nn.Module, _: Any) -> None:
        if not is_compiling():
            self._modules.setdefault(id(module), module)

    def mark(self) -> None:
        """Remember some values of the last parameter with a gradient in each module."""
        trained = ([p for p in each.parameters(recurse=False) if p.grad is not None] for each in self._modules.values())
        self._marked = [(p, sample(p)) for each in trained for p in each[-1:]]

    def has_moved(self) -> bool:
        """Report whether any of those values has changed, and forget them."""
        marked, self._marked = self._marked, []
        return any(not torch.equal(sampled(p), before) for p, before in marked)

    def model_of(self, parameters: list[Any]) -> nn.Module:
        """Return one module that has all of some parameters."""
        return joining.model_of(self._modules.values(), parameters)
