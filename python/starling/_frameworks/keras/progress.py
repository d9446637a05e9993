"""Moves the epochs and the learning rate of one call of fit along the run."""

from __future__ import annotations

import logging
import weakref
from collections.abc import Callable
from typing import Any

import keras
import numpy as np

from ..._clock import kinds
from ..._hooks import keras_fit
from ...mesh import Mesh
from . import optimizers

log = logging.getLogger("starling")

# The iterations that each optimizer would have after its last fit if the script had trained alone.
_iterations: weakref.WeakKeyDictionary[Any, int] = weakref.WeakKeyDictionary()


def obstacle(model: Any, batches: int | None) -> str:
    """Return why a fit cannot follow the run, or an empty string."""
    if not batches:
        return "the length of an epoch is unknown, so pass steps_per_epoch"
    if list(optimizers.of(model)) != ["optimizer"] or not isinstance(model.optimizer, keras.optimizers.Optimizer):
        return "the model trains with other optimizers than that of compile"
    return "it uses keras.distribution" if keras.distribution.distribution() is not None else ""


def iterations_of(optimizer: Any) -> int:
    """Return the position of an optimizer's schedule. Call it before the agent restores the optimizer."""
    own = int(optimizer.iterations) * (optimizers.inner(optimizer).gradient_accumulation_steps or 1)
    return _iterations.get(optimizer, own)


class Progress:
    """The position of a fit, in batches of the script as written. Without a clock it counts this peer's own.

    Each epoch of Keras is an epoch of the run, so callbacks and validation keep their meaning.
    """

    def __init__(self, mesh: Mesh, model: Any, fit: keras_fit.Fit, params: dict[str, Any], iterations: int) -> None:
        """Begin at the run's position. iterations is the position of the schedule at the first batch."""
        self._mesh, self._clock, self._model = mesh, mesh.session.clock, model
        self._optimizer, self._iterations = optimizers.inner(model.optimizer), iterations
        self._rate = keras.Variable(0.0, dtype="float32", trainable=False, name="learning_rate")
        self._first, self._batches = fit.first_epoch, params["steps"]
        self._length = max(0, params["epochs"] - self._first) * self._batches
        self._clocked, self._epoch = self._clock.reading.clocked, self._first
        self._accumulated = self._optimizer.gradient_accumulation_steps or 1
        if self._clocked:
            self._clock.begin(self._length)
            self._clock.learn_rows(int(fit.adapter.batch_size or 0))
            if self._length and not self._clock.nothing_left() and self._clock.origin:
                mesh.push(steps=0)  # tells the agent of the new total
                mesh.pull()
            self.position = self._clock.step
            keras_fit.limit_epochs(fit, self._batches, self._epoch_is_over)
        else:
            own = max(0, mesh.steps - self._clock.origin) * self._accumulated
            self.position = min(own // self._batches * self._batches, self._length)
            if 0 < self._length == self.position:
                log.warning(
                    "the run has already finished these %d steps, so they are skipped; to train further, raise the "
                    "epochs, or begin anew with starling exec --fresh",
                    self._length,
                )
        keras_fit.begin_at(model, self._first + self.position // self._batches)

    def begin_epoch(self, epoch: int) -> None:
        """Note the number of the current epoch."""
        self._epoch = epoch

    def _epoch_is_over(self) -> bool:
        return bool(self.position >= (self._epoch + 1 - self._first) * self._batches)

    def before_batch(self) -> None:
        """Give the next step the learning rate of the position, with the gain."""
        keras_fit.around_next_step(self._model, self._step)

    def after_batch(self, batches: int) -> None:
        """Move on, after the agent's turn. The clock stands still while gradients accumulate or the agent is gone."""
        self.position += batches
        if self._clocked:
            self.position = max(self.position, self._clock.step)

    def end(self) -> None:
        """Let a further fit continue from here."""
        left = self._length - min(self.position, self._length)
        _iterations[self._model.optimizer] = self._iterations + self._length - left
        if self._clocked:
            self._clock.end(early=left > 0)
        else:
            self._clock.end_own_loop(self._length // self._accumulated, self._mesh.steps)

    def _step(self, function: Callable[..., Any], *args: Any) -> Any:
        if keras.backend.backend() != "jax":
            self._rate.assign(self._raised(lambda variable: variable.value))
            with keras_fit.replaced_rate(self._optimizer, self._rate):
                return function(*args)
        (trained, others, values, metrics), batches = args  # the values are detached from their variables
        index = {id(variable): i for i, variable in enumerate(self._model.optimizer.variables)}
        rate = self._raised(lambda variable: values[index[id(variable)]])
        with keras_fit.replaced_rate(self._optimizer, self._rate):
            logs, (trained, others, values, metrics) = function((trained, others, [*values, rate], metrics), batches)
        return logs, (trained, others, values[:-1], metrics)

    def _raised(self, read: Callable[[Any], Any]) -> Any:
        """Tell the clock of the script's own rate, and return it with the gain."""
        source = keras_fit.rate_of(self._optimizer)
        if isinstance(source, keras.optimizers.schedules.LearningRateSchedule):
            rate = source(keras.ops.convert_to_tensor(self._iterations + self.position))
        else:
            rate = read(source) if isinstance(source, keras.Variable) else source()
        rate = float(rate)
        self._clock.record_rate(rate)
        self._clock.limit(kinds.limit_of(self._optimizer, rate, self.position))
        return np.float32(rate * self._clock.reading.gain)
