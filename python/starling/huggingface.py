"""Trainer(..., callbacks=[MeshCallback()]) joins a mesh, for transformers and libraries built on it, such as trl."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

try:
    from transformers import Trainer, TrainerCallback
except ModuleNotFoundError as error:
    raise ModuleNotFoundError(f"starling.huggingface: {error}: pip install torch transformers accelerate") from error

from ._evaluation.division import can_divide
from ._frameworks import callbacks
from ._frameworks.huggingface import evaluation
from ._frameworks.huggingface.batches import TrainerBatches, layout_of, obstacle
from ._frameworks.huggingface.clock import TrainerClock, can_follow
from ._frameworks.huggingface.resuming import Resuming
from ._hooks import trainer as trainer_hooks
from ._summing.sharing import decline
from .mesh import Mesh

__all__ = ["MeshCallback"]

log = logging.getLogger("starling")

OWN_RATES = (
    "its optimizer steps during the backward pass or computes its own rates; choose another, such as adamw_torch"
)


def _do_nothing() -> None:
    """Unlike a lambda, this lets a script copy or pickle its callback."""


class MeshCallback(TrainerCallback):
    """Mixes the model after each optimizer step. When the agent stops, the Trainer saves a checkpoint and returns."""

    mesh: Mesh  # set when training begins

    def __init__(
        self,
        *,
        policies: Mapping[str, str] | None = None,
        facts: Mapping[str, Any] | None = None,
        samples: int | None = None,
        parameters: str = "",
        socket: str = "",
        share_rows: bool | None = None,
    ) -> None:
        """Take the options of starling.session.

        share_rows says whether the loss is a mean over independent rows, so that peers may divide a micro-batch. By
        default a trial decides that.
        """
        self._rows = share_rows
        self._options = {"policies": policies, "samples": samples, "parameters": parameters, "socket": socket}
        self._policies = policies
        self._facts = facts or {}
        self._keeps_layers = "keep" in (policies or {}).values()  # such as an embedding for this peer's own vocabulary
        self._after_joining: Callable[[], None] = _do_nothing  # starling run compares the peers' batches here
        self._overrides: trainer_hooks.Overrides | None = None
        self._engine: trainer_hooks.Overrides | None = None  # of DeepSpeed's optimizer
        self._clock: TrainerClock | None = None
        self._batches: TrainerBatches | None = None
        self._resuming: Resuming | None = None

    def on_train_begin(self, args: Any, state: Any, control: Any, **given: Any) -> None:
        self._release()  # the Trainer has no event for a failed train()
        resumed = int(state.global_step)
        self.mesh = callbacks.join(given["model"], [given["optimizer"]], resumed, self._with_vocabulary(given))
        self._after_joining()
        self._overflows = callbacks.Overflows(getattr(given["optimizer"], "scaler", None), given["model"], self.mesh)
        callbacks.adopt_shares(given["train_dataloader"], skips=resumed > 0 and not args.ignore_data_skip)
        trainer = trainer_hooks.find(Trainer)
        if trainer is not None:
            self._overrides = trainer_hooks.Overrides(trainer)
            self._declare_split(trainer)
        clock = self.mesh.session.clock
        has_engine = type(given["optimizer"]).__name__ == "DeepSpeedOptimizerWrapper"
        if clock.reading.clocked and not can_follow(args, given["optimizer"]):
            log.warning("this run will not finish sooner: %s", OWN_RATES)
        elif clock.reading.clocked and state.max_steps > 0:
            self._clock = TrainerClock(self.mesh.session, self._overrides, args, state, given)
            if has_engine:
                self._engine = trainer_hooks.Overrides(given["optimizer"].optimizer)
                self._engine.wrap("step", partial(self._clock.step_engine, given["optimizer"]))
            if self._overrides:
                self._resuming = Resuming(self.mesh, trainer, self._overrides, self._clock)
            if self._overrides and can_divide(self.mesh, self._policies):
                evaluation.divide(self.mesh, trainer, self._overrides)
            if self._overrides and self.mesh.session.decision.applies:
                self._overrides.wrap("_maybe_log_save_evaluate", partial(self._defer_stop, trainer))
            self._share(trainer, given["train_dataloader"], state.global_step - self._clock.skipped_at_start)
        if self._overrides:
            self._overrides.record_losses()
        if self._overrides and (self.mesh.stopped or callbacks.has_finished(self.mesh)):
            control.should_training_stop = True

    def on_epoch_begin(self, args: Any, state: Any, control: Any, **given: Any) -> None:
        if self._resuming:
            self._resuming.begin_epoch(self, state, control)
        if self._overrides and control.should_training_stop:
            self._overrides.withhold_batches()  # the Trainer would take one step before it reads the flag
        if self._batches:
            self._batches.begin_pass()
            if self._batches.common_order:
                return
        start = self._clock.skipped_at_start if self._clock else 0  # a restarted peer must not repeat its batches
        callbacks.separate(given["train_dataloader"], self.mesh, int(state.epoch or 0) + start)

    def on_pre_optimizer_step(self, args: Any, state: Any, control: Any, **given: Any) -> None:
        if self._clock and not self._engine:
            self._clock.before_step(given["optimizer"])

    def on_optimizer_step(self, args: Any, state: Any, control: Any, **given: Any) -> None:
        if self._clock:
            self._clock.gain.after_step()

    def on_step_end(self, args: Any, state: Any, control: Any, **given: Any) -> None:
        loss = self._overrides.take_loss() if self._overrides else None
        if self._resuming:
            self._resuming.history.end_step(loss)
        was_skipped = getattr(given["optimizer"], "step_was_skipped", False)  # never true if fused
        if not self._clock and self._overflows.skipped(was_skipped):  # the Trainer's total includes such steps
            callbacks.skip(self.mesh)
        else:
            self.mesh.step(loss)
        if self._clock:
            self._clock.after_step(state, control, loss, self.mesh.data.of)
        if self.mesh.stopped:
            self._stop(args, control)
        elif state.global_step >= state.max_steps:
            self.mesh.close()  # the last evaluation and checkpoint get the final average

    def on_epoch_end(self, args: Any, state: Any, control: Any, **given: Any) -> None:
        if self._clock:
            self._clock.after_pass(state, control)
        if self._resuming:
            self._resuming.end_epoch(state, control)

    def on_log(self, args: Any, state: Any, control: Any, logs: Any = None, **given: Any) -> None:
        if hasattr(self, "mesh"):  # evaluate() may precede train()
            callbacks.report(self.mesh, logs or {})

    def on_train_end(self, args: Any, state: Any, control: Any, **given: Any) -> None:
        state.global_step = int(state.global_step)
        if self._clock and not self.mesh.session.decision.applies:
            self._clock.after_training(state)
        if self._resuming and not self.mesh.session.stopped:
            self._resuming.checkpoints.complete()
        self._release()
        self.mesh.close()
        self.mesh.session.clock.end(early=state.global_step < state.max_steps)

    def _stop(self, args: Any, control: Any) -> None:
        """End training at the agent's request. A run that will resume gets no score that it would lack otherwise."""
        control.should_training_stop = True
        is_paused = callbacks.is_paused(self.mesh)
        if args.save_strategy == "steps":  # the end of the epoch follows, where other strategies save
            if self._resuming:
                self._resuming.checkpoints.is_extra = is_paused and not control.should_save
            control.should_save = True
        if args.load_best_model_at_end and args.eval_strategy == "steps" and not is_paused:
            control.should_evaluate = True

    def _defer_stop(self, trainer: Any, after_step: Callable[..., None], *args: Any, **options: Any) -> None:
        """Train on although a callback asks to stop, unless this peer decides."""
        after_step(*args, **options)
        if trainer.control.should_training_stop and self.mesh.session.decision.defers():
            trainer.control.should_training_stop = False

    def _share(self, trainer: Any, loader: Any, resumed: int) -> None:
        """Offer to share the batch of each step with the other peers."""
        if self._overrides is None or not self.mesh.session.clock.reading.sharing:
            return
        layout = layout_of(trainer, loader, self._rows)
        if why := obstacle(trainer, loader, self.mesh):
            if layout.micro_batches > 1 or self._rows:
                decline(self.mesh, why)
        elif layout.micro_batches > self.mesh.ranks or layout.splits:
            self._batches = TrainerBatches(self.mesh, trainer, self._overrides, loader, self._rows, resumed)
        elif self.mesh.ranks > 1:
            decline(self.mesh, "a step has nothing to divide at each process; raise gradient_accumulation_steps")

    def _with_vocabulary(self, given: Mapping[str, Any]) -> dict[str, Any]:
        """Return the options with the Trainer's tokenizer as a fact, because the script may have several."""
        processor = given.get("processing_class", given.get("tokenizer"))
        tokenizer = getattr(processor, "tokenizer", processor)
        own = {"vocabulary": tokenizer} if hasattr(tokenizer, "get_vocab") and not self._keeps_layers else {}
        return {**self._options, "facts": {**own, **self._facts}}

    def _declare_split(self, trainer: Any) -> None:
        """Let the agents compare the evaluation sets."""
        held_out = trainer.eval_dataset
        if held_out is not None:
            parts = held_out.values() if isinstance(held_out, Mapping) else [held_out]
            self.mesh.declare_split(trainer.train_dataset, *parts)

    def _release(self) -> None:
        for overrides in self._overrides, self._engine:
            if overrides:
                overrides.release()
        if self._batches:
            self._batches.release()
        if self._clock:
            self._clock.gain.after_step()
        self._overrides = self._engine = self._clock = self._batches = self._resuming = None
