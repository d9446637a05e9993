"""Follows the engine of DeepSpeed, which hides its gradients and steps an optimizer of master weights."""

from __future__ import annotations

import sys
import weakref
from collections.abc import Callable
from typing import Any

from .._hooks.patches import around
from .._refusal import refuse
from . import refusals


class Engines:
    """The engines of one process. Only one may train at a time."""

    def __init__(self, before_use: Callable[[], None]) -> None:
        """before_use is called when the gradient of a step is complete."""
        self._before_use = before_use
        self._current: Callable[[], Any] = lambda: None
        self._is_patched = False

    @property
    def current(self) -> Any:
        """The engine that trains, or None."""
        return self._current()

    def patch(self) -> None:
        """Wrap the methods of all engines, if the script has imported their class."""
        kind = getattr(sys.modules.get("deepspeed.runtime.engine"), "DeepSpeedEngine", None)
        if kind is not None and not self._is_patched:
            self._is_patched = True
            around(kind, "backward", self._backward)
            around(kind, "step", self._step)

    def _backward(self, original: Callable[..., Any], engine: Any, *args: Any, **options: Any) -> Any:
        self._follow(engine)
        result = original(engine, *args, **options)
        if engine.is_gradient_accumulation_boundary():
            self._before_use()
        return result

    def _step(self, original: Callable[..., Any], engine: Any, *args: Any, **options: Any) -> Any:
        self._follow(engine)
        if engine.is_gradient_accumulation_boundary():  # the script may have called backward on its loss
            self._before_use()
        return original(engine, *args, **options)

    def _follow(self, engine: Any) -> None:
        if self.current not in (None, engine):
            refuse(refusals.TWO_ENGINES)
        self._current = weakref.ref(engine)
