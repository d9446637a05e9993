"""Applies the gain to optimizer steps, and keeps a plain loop's model as it is once the run has finished."""

from __future__ import annotations

import weakref
from typing import Any

from .._checks.watch import ModuleWatch, local
from .._clock import rates
from .._hooks import step
from .._session.session import Session
from ..mesh import Mesh


class RateGain:
    """Multiplies the learning rates of PyTorch's optimizers during their steps."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._gain = rates.Gain()
        self._stepping: Any = None  # the outermost optimizer; it may pass its rates on to an inner one

    def before_step(self, optimizer: Any) -> None:
        """Raise the rates, and record the script's own for the agent."""
        clock = self._session.clock
        if self._stepping is None and rates.adjustable([optimizer]):
            self._stepping = optimizer
            clock.record_optimizer(optimizer)
            self._gain.apply(optimizer, 1 if self._session.shares else clock.reading.gain)

    def after_step(self, optimizer: Any = None) -> None:
        """Restore the rates. None stands for any optimizer, whose step may have raised an exception."""
        if optimizer is None or optimizer is self._stepping:
            self._gain.restore()
            self._stepping = None


_watched: weakref.WeakSet[Any] = weakref.WeakSet()


def watch(optimizer: Any) -> None:
    """Make an optimizer that starling.wrap did not get report its steps to the current loop."""
    from .._hooks import wrappers  # imports PyTorch

    if optimizer in _watched:
        return
    with wrappers.unwrapped(optimizer) as inner:
        if "mesh" not in vars(inner) and inner not in _watched:
            step.replace(inner, _before, _after)
    _watched.update((optimizer, inner))


def _before(optimizer: Any) -> bool:
    loop = Mesh.current.session.loop if Mesh.current and "mesh" not in vars(optimizer) else None
    return loop is None or loop.before_step(optimizer)


def _after(optimizer: Any, _loss: Any) -> None:
    if Mesh.current and Mesh.current.session.loop:
        Mesh.current.session.loop.after_step(optimizer)


class Snapshot:
    """A copy of tensors before a step, with which their change can be scaled. That equals a factor on the rate."""

    def __init__(self, mesh: Mesh, parameters: bool, statistics: bool) -> None:
        """Copy the trained parameters, the other tensors that a forward pass may change, or both."""
        self._model, watch = mesh.model, mesh.session.watch
        self._tensors: list[tuple[Any, Any]] = []  # of PyTorch, each with its copy
        self._arrays: dict[int, Any] = {}  # copies by index
        if isinstance(watch, ModuleWatch):
            buffers = [b for b in watch.module.buffers() if 0 not in b.stride()] if statistics else []
            self._tensors = [(t, local(t).clone()) for t in [*(watch.tensors() if parameters else ()), *buffers]]
            return
        for i, tensor in enumerate(self._model.tensors):
            trained = tensor.policy in ("average", "keep") and "F" in tensor.dtype
            if parameters if trained else statistics:
                self._arrays[i] = self._model.read(i).copy()

    def scale(self, gain: float) -> None:
        """Multiply the change since the copy. 0 restores the exact values."""
        for tensor, before in self._tensors:
            local(tensor).copy_(_scaled(before, local(tensor), gain))
        for i, before in self._arrays.items():
            now = self._model.read(i)
            value = _scaled(before, now, gain)
            try:
                self._model.copy(now, value)
            except (TypeError, ValueError):  # an immutable array
                self._model.write(i, value)


def _scaled(before: Any, now: Any, gain: float) -> Any:
    return before + (now - before) * gain if gain else before


class GradientScale:
    """Multiplies gradients as they are computed, because a plain loop takes the mean of the rows that it gets."""

    def __init__(self) -> None:
        self._hooks: list[Any] = []
        self._factor = 1.0

    def scale(self, parameters: list[Any], factor: float) -> None:
        """Multiply the gradients of some parameters until release is called."""
        self.release()
        self._factor = factor
        if factor != 1:
            self._hooks = [parameter.register_hook(self._multiply) for parameter in parameters]

    def release(self) -> None:
        """Remove the hooks."""
        while self._hooks:
            self._hooks.pop().remove()

    def _multiply(self, gradient: Any) -> Any:
        return None if gradient is None else gradient * self._factor
