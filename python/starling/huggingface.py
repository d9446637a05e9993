"""Trainer(..., callbacks=[MeshCallback()]) joins a mesh, for transformers and libraries built on it, such as trl."""

from __future__ import annotations

import inspect
from collections.abc import Mapping
from typing import Any

try:
    from transformers import Trainer, TrainerCallback
except ModuleNotFoundError as error:
    raise ModuleNotFoundError(f"starling.huggingface: {error}: pip install torch transformers accelerate") from error

from . import _callbacks as callbacks
from .mesh import Mesh

__all__ = ["MeshCallback"]


class MeshCallback(TrainerCallback):
    """Mixes the model after each optimizer step. When the agent stops, the Trainer saves a checkpoint and returns."""

    mesh: Mesh  # set when training begins

    def __init__(self, *, policies: Mapping[str, str] | None = None, parameters: str = "", socket: str = "") -> None:
        """Take the options of starling.session."""
        self._options = {"policies": policies, "parameters": parameters, "socket": socket}
        self._trainer: Any = None
        self._overridden: dict[str, Any] = {}
        self._losses: list[Any] = []

    def on_train_begin(self, args: Any, state: Any, control: Any, **given: Any) -> None:
        self._release()  # the Trainer has no event for a failed train()
        resumed = state.global_step > 0
        self.mesh = callbacks.join(given["model"], [given["optimizer"]], resumed, self._options)
        callbacks.adopt_shares(given["train_dataloader"], skips=resumed and not args.ignore_data_skip)
        self._trainer = _calling_trainer()
        if self._trainer is not None:
            self._record_losses()
            self._declare_split()
            if self.mesh.stopped:  # the Trainer would take one step before it reads the flag
                self._override("get_batch_samples", lambda *_: ([], None))
                control.should_training_stop = True

    def on_epoch_begin(self, args: Any, state: Any, control: Any, **given: Any) -> None:
        callbacks.separate(given["train_dataloader"], self.mesh, int(state.epoch or 0))

    def on_step_end(self, args: Any, state: Any, control: Any, **given: Any) -> None:
        losses, self._losses = self._losses, []
        if getattr(given["optimizer"], "step_was_skipped", False):
            callbacks.skip(self.mesh)
        else:
            self.mesh.step(float(sum(losses)) if losses else None)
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

    def _declare_split(self) -> None:
        """Let the agents compare the evaluation sets."""
        held_out = self._trainer.eval_dataset
        if held_out is not None:
            parts = held_out.values() if isinstance(held_out, Mapping) else [held_out]
            self.mesh.declare_split(self._trainer.train_dataset, *parts)

    def _record_losses(self) -> None:
        """Collect the results of training_step, whose sum over the batches of a step is the loss."""
        training_step = self._trainer.training_step

        def record(*args: Any, **options: Any) -> Any:
            loss = training_step(*args, **options)
            self._losses.append(loss.detach())
            return loss

        self._override("training_step", record)

    def _override(self, name: str, method: Any) -> None:
        self._overridden[name] = vars(self._trainer).get(name)
        setattr(self._trainer, name, method)

    def _release(self) -> None:
        for name, method in self._overridden.items():
            if method is None:
                delattr(self._trainer, name)
            else:
                setattr(self._trainer, name, method)
        self._trainer, self._overridden, self._losses = None, {}, []


def _calling_trainer() -> Any:
    """Find the Trainer on the stack. Callbacks receive neither it nor the loss of a step."""
    frame = inspect.currentframe()
    while frame is not None:
        if isinstance(frame.f_locals.get("self"), Trainer):
            return frame.f_locals["self"]
        frame = frame.f_back
    return None
