"""Lets a Hugging Face Trainer continue from a training state, as if it had never been interrupted."""

from __future__ import annotations

from copy import copy
from typing import Any

from ..._hooks import trainer as trainer_hooks
from ..._restore.parts import Held
from ...mesh import Mesh
from .. import callbacks
from .checkpoints import Checkpoints
from .clock import TrainerClock
from .history import History


class Resuming:
    """The parts that one call of train adds to the training state."""

    def __init__(self, mesh: Mesh, trainer: Any, overrides: trainer_hooks.Overrides, clock: TrainerClock) -> None:
        self._mesh = mesh
        self._trainer = trainer
        self._clock = clock
        self._has_begun = False
        self.history = History(trainer, overrides)
        self.checkpoints = Checkpoints(mesh, trainer, overrides)
        mesh.session.training.add("logs", Held(self.history))
        mesh.session.training.add("best model", Held(self.checkpoints))

    def begin_epoch(self, callback: Any, state: Any, control: Any) -> None:
        """Take the saved state before the first epoch. Until then, a callback may still reset its own."""
        if self._has_begun:
            return
        self._has_begun = True
        training = self._mesh.session.training
        is_interrupted, training.is_interrupted = training.is_interrupted, False
        if training.is_overruled:
            self.history.continue_own()
        if training.settle() and is_interrupted and not self._mesh.session.stopped:
            self._end_step(callback, state, control)

    def _end_step(self, callback: Any, state: Any, control: Any) -> None:
        """Do all that follows the turn of Starling's callback in a step."""
        args, handler = self._trainer.args, self._trainer.callback_handler
        if unregistered := self._mesh.session.unregistered:
            unregistered.restore_finally()
        self._clock.arrive(state, control)
        later = copy(handler)
        later.callbacks = handler.callbacks[handler.callbacks.index(callback) + 1 :]
        later.call_event("on_step_end", args, state, control)
        trainer_hooks.step_end(self._trainer)()
        if self._clock.has_ended_epoch:
            handler.on_epoch_end(args, state, control)

    def end_epoch(self, state: Any, control: Any) -> None:
        """A stop ends an epoch too. A run that will resume must get no score from that."""
        if callbacks.is_paused(self._mesh) and not self._clock.ends_epoch(state):
            control.should_evaluate = False
            self.checkpoints.is_extra = True
