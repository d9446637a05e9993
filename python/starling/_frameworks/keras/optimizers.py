"""Finds, saves and restores the optimizers of a Keras model."""

from __future__ import annotations

import logging
from typing import Any

import keras
import numpy as np

log = logging.getLogger("starling")


def of(model: Any) -> dict[str, Any]:
    """Return the optimizers by their attributes. A model with its own train_step may have several, also of PyTorch."""
    return {
        name: value
        for name, value in vars(model).items()
        if isinstance(value, keras.optimizers.Optimizer) or hasattr(type(value), "zero_grad") and _has_groups(value)
    }


def _has_groups(value: Any) -> bool:
    return "param_groups" in vars(value)


def inner(optimizer: Any) -> Any:
    """Return the optimizer that applies the updates, which a LossScaleOptimizer wraps."""
    return getattr(optimizer, "inner_optimizer", optimizer)


class KerasOptimizer:
    """The state of an optimizer, in a form that all back ends read."""

    def __init__(self, optimizer: Any) -> None:
        self._optimizer = optimizer
        self._kind = type(inner(optimizer)).__name__
        self._rate = optimizer.learning_rate  # a variable, unless a schedule computes it
        self._given = float(self._rate) if isinstance(self._rate, keras.Variable) else None
        self._pending: dict[str, Any] | None = None  # until the optimizer has created its variables

    def state_dict(self) -> dict[str, Any]:
        """Return the values of the variables, and the learning rate that the script has set."""
        values = [_numpy(variable) for variable in self._optimizer.variables]
        return self._pending or {"kind": self._kind, "given": self._given, "variables": values}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Assign the values. A learning rate that was edited in the script overrides the saved one."""
        if state["kind"] != self._kind:
            raise ValueError(f"it was {state['kind']}")
        if not self._optimizer.built:
            self._pending = state
            return
        variables = self._optimizer.variables
        if [tuple(variable.shape) for variable in variables] != [value.shape for value in state["variables"]]:
            raise ValueError("it had other variables")
        for variable, value in zip(variables, state["variables"]):
            if variable is self._rate and state["given"] != self._given:
                log.warning("learning_rate was edited: %g now, and %g until here", self._given, value)
            else:
                variable.assign(value)

    def after_step(self) -> None:
        """Load the state of an optimizer that has only been built by its first step."""
        if self._pending is not None and self._optimizer.built:
            state, self._pending = self._pending, None
            try:
                self.load_state_dict(state)
            except ValueError as error:
                log.warning("what was saved of %s does not fit any more, and it starts anew: %s", self._kind, error)


def _numpy(variable: Any) -> Any:
    value = np.asarray(keras.ops.convert_to_numpy(variable.value))
    return value.astype(np.float32) if variable.dtype == "bfloat16" else value  # NumPy lacks that type
