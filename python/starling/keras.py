"""model.fit(..., callbacks=[MeshCallback()]) joins a mesh, for Keras 3 on JAX or PyTorch."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from numbers import Real
from typing import Any

try:
    import keras
except ModuleNotFoundError as error:
    raise ModuleNotFoundError(
        f"starling.keras: {error}: pip install keras, and set KERAS_BACKEND to jax or torch"
    ) from error

from ._evaluation.division import can_divide
from ._frameworks.keras import batches, evaluation, optimizers, progress, randomness
from ._frameworks.keras.exports import load_weights
from ._frameworks.keras.variables import Variables, VariableWatch
from ._hooks import keras_fit
from ._hooks.trainer import Overrides
from ._session import own_agent
from .link import Refused
from .mesh import Mesh
from .model import count_samples

__all__ = ["MeshCallback", "load_weights"]

log = logging.getLogger("starling")

REPORT_STEPS = 20  # between two reports of the metrics


class MeshCallback(keras.callbacks.Callback):
    """Mixes the model after each optimizer step. When the agent stops, fit returns.

    Under JAX, reading self.model attaches the trainer's arrays to the variables without copying them, and makes the
    trainer take them from there for its next step.
    """

    mesh: Mesh  # set when training begins

    def __init__(
        self,
        *,
        policies: Mapping[str, str] | None = None,
        facts: Mapping[str, Any] | None = None,
        samples: int | None = None,
        parameters: str = "",
        socket: str = "",
    ) -> None:
        """Take the options of starling.session."""
        super().__init__()
        if parameters == "shared":
            raise ValueError('a Keras model cannot live in shared memory: use parameters="copied" or "sent"')
        self._policies, self._facts, self._parameters, self._socket = policies, facts, parameters, socket
        self._samples = count_samples(samples)
        self._progress: progress.Progress | None = None
        self._epoch = self._first_batch = 0
        self._overrides = Overrides(None)

    def on_train_begin(self, logs: Any = None) -> None:
        model, self._progress = self.model, None
        if keras.backend.backend() not in ("jax", "torch") and (self._socket or own_agent.requested()):
            raise Refused("model", f"Keras runs on {keras.backend.backend()}: set KERAS_BACKEND to jax or torch")
        obstacle = progress.obstacle(model, self.params.get("steps"))
        iterations = 0 if obstacle else progress.iterations_of(model.optimizer)
        self._join(model)
        if not self.mesh.active:
            return
        fit = keras_fit.find(model)
        randomness.separate(self.mesh, model, fit)
        self._steps, self._losses = batches.Steps(model.optimizer), batches.Losses(model)
        if obstacle and self.mesh.session.clock.reading.clocked:
            log.warning("this fit takes all its steps, and will not finish sooner: %s", obstacle)
        elif not obstacle and fit and keras_fit.can_move(fit, model, optimizers.inner(model.optimizer)):
            self._progress = progress.Progress(self.mesh, model, fit, self.params, iterations)
            if can_divide(self.mesh, self._policies):
                self._overrides = Overrides(model)
                evaluation.divide(self.mesh, model, self._overrides, lambda: self._epoch)
        if self.mesh.stopped:
            model.stop_training = True
            keras_fit.begin_at(model, self.params["epochs"])  # Keras would take one step before it reads the flag

    def _join(self, model: Any) -> None:
        variables = Variables(model, self._policies, self._facts)
        variables.samples = self._samples
        self.mesh = Mesh(variables, self._parameters, self._socket)
        self.mesh.session.watch = VariableWatch(variables)
        parts = optimizers.of(model)
        self._states = {
            name: optimizers.KerasOptimizer(each) for name, each in parts.items() if not hasattr(each, "state_dict")
        }
        self.mesh.state.add(**{**parts, **self._states})
        self.mesh.open()

    def on_epoch_begin(self, epoch: int, logs: Any = None) -> None:
        self._epoch = epoch
        if self.mesh.active:
            self._losses.reset()
        if self._progress:
            keras_fit.begin_at(self.model, None)
            self._progress.begin_epoch(epoch)

    def on_train_batch_begin(self, batch: int, logs: Any = None) -> None:
        self._first_batch = batch
        if self._progress:
            self._progress.before_batch()

    def on_train_batch_end(self, batch: int, logs: Any = None) -> None:
        if not self.mesh.active:
            return
        model, mesh, length = self.model, self.mesh, self.params.get("steps")
        end = min(batch + 1, length) if length else batch + 1  # steps_per_execution may reach beyond the epoch
        steps = self._steps.count(end - self._first_batch)
        mesh.session.clock.end_step(self._steps.stride)
        for state in self._states.values():
            state.after_step()
        mesh.push(self._losses.take(logs or {}) if steps else None, steps)
        mesh.pull()
        if self._progress:
            self._progress.after_batch(end - self._first_batch)
        if mesh.steps % REPORT_STEPS < steps:
            self._report(logs)
        if mesh.stopped or mesh.session.clock.reading.finished:
            model.stop_training = True
        elif end == length and self._epoch + 1 == self.params["epochs"]:
            mesh.close()  # the last validation and checkpoint get the final average

    def on_epoch_end(self, epoch: int, logs: Any = None) -> None:
        self._report(logs)
        if self.model.stop_training and self.mesh.session.decision.defers():
            self.model.stop_training = False

    def on_train_end(self, logs: Any = None) -> None:
        self._overrides.release()
        if self.mesh.peer:
            keras_fit.begin_at(self.model, None)
        self.mesh.close()
        if self._progress:
            self._progress.end()
        self._progress = None

    def _report(self, logs: Any) -> None:
        """Log the scalars among the metrics. The loss is reported with its step instead."""
        self.mesh.log(**{k: float(v) for k, v in (logs or {}).items() if k != "loss" and isinstance(v, Real)})
