"""Trainer(..., callbacks=[MeshCallback()]) joins a mesh, for transformers and libraries built on it, such as trl."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

try:
    from transformers import Trainer, TrainerCallback
except ModuleNotFoundError as error:
    raise ModuleNotFoundError(f"starling.huggingface: {error}: pip install torch transformers accelerate") from error

from . import _callbacks as callbacks
from ._hooks import trainer as trainer_hooks
from .mesh import Mesh

__all__ = ["MeshCallback"]


class MeshCallback(TrainerCallback):
    """Mixes the model after each optimizer step. When the agent stops, the Trainer saves a checkpoint and returns."""

    mesh: Mesh  # set when training begins

    def __init__(self, *, policies: Mapping[str, str] | None = None, parameters: str = "", socket: str = "") -> None:
        """Take the options of starling.session."""
        self._options = {"policies": policies, "parameters": parameters, "socket": socket}
        self._overrides: trainer_hooks.Overrides | None = None

    def on_train_begin(self, args: Any, state: Any, control: Any, **given: Any) -> None:
        self._release()  # the Trainer has no event for a failed train()
        resumed = state.global_step > 0
        self.mesh = callbacks.join(given["model"], [given["optimizer"]], resumed, self._options)
        callbacks.adopt_shares(given["train_dataloader"], skips=resumed and not args.ignore_data_skip)
        trainer = trainer_hooks.find(Trainer)
        if trainer is not None:
            self._overrides = trainer_hooks.Overrides(trainer)
            self._overrides.record_losses()
            self._declare_split(trainer)
            if self.mesh.stopped:  # the Trainer would take one step before it reads the flag
                self._overrides.withhold_batches()
                control.should_training_stop = True

    def on_epoch_begin(self, args: Any, state: Any, control: Any, **given: Any) -> None:
        callbacks.separate(given["train_dataloader"], self.mesh, int(state.epoch or 0))

    def on_step_end(self, args: Any, state: Any, control: Any, **given: Any) -> None:
        loss = self._overrides.take_loss() if self._overrides else None
        if getattr(given["optimizer"], "step_was_skipped", False):
            callbacks.skip(self.mesh)
        else:
            self.mesh.step(loss)
        if self.mesh.stopped:
            control.should_training_stop = True
            if args.save_strategy == "steps":  # the end of the epoch follows, where other strategies save
                control.should_save = True
            if args.load_best_model_at_end and args.eval_strategy == "steps":
                control.should_evaluate = True
        elif state.global_step >= state.max_steps:
            self.mesh.close()  # the last evaluation and checkpoint get the final average

    def on_log(self, args: Any, state: Any, control: Any, logs: Any = None, **given: Any) -> None:
        if hasattr(self, "mesh"):  # evaluate() may precede train()
            callbacks.report(self.mesh, logs or {})

    def on_train_end(self, args: Any, state: Any, control: Any, **given: Any) -> None:
        self._release()
        self.mesh.close()

    def _declare_split(self, trainer: Any) -> None:
        """Let the agents compare the evaluation sets."""
        held_out = trainer.eval_dataset
        if held_out is not None:
            parts = held_out.values() if isinstance(held_out, Mapping) else [held_out]
            self.mesh.declare_split(trainer.train_dataset, *parts)

    def _release(self) -> None:
        if self._overrides:
            self._overrides.release()
        self._overrides = None
