"""Trainer(callbacks=[MeshCallback()]) joins a mesh, for the packages lightning and pytorch_lightning."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, Any

from ._calls import guided
from ._clock.units import rows_of
from ._evaluation.division import can_divide
from ._frameworks import callbacks
from ._frameworks.lightning import evaluation
from ._frameworks.lightning.batches import LightningBatches, obstacle
from ._frameworks.lightning.checkpoints import Checkpoints
from ._frameworks.lightning.clock import LightningClock, can_follow
from ._frameworks.lightning.history import History
from ._hooks import fit_loop
from ._hooks.trainer import Overrides
from ._restore.parts import Held
from ._session.generators import global_states
from ._summing.sharing import SEVERAL_GRADIENTS, decline
from .mesh import Mesh

__all__ = ["MeshCallback"]


def _bases() -> tuple[type, ...]:
    """Return the Callback class of each installed package, because a Trainer accepts only its own."""
    bases = []
    for package in ("lightning.pytorch", "pytorch_lightning"):
        with suppress(ImportError):
            bases.append(import_module(package).Callback)
    if not bases:
        raise ModuleNotFoundError("starling.lightning cannot import Lightning: pip install lightning")
    return tuple(bases)


if TYPE_CHECKING:
    _Callback = object
else:
    _Callback = type("_Callback", _bases(), {})


class MeshCallback(_Callback):
    """Mixes the model after each batch in which an optimizer stepped. When the agent stops, fit returns."""

    mesh: Mesh  # set when training begins

    def __init__(
        self,
        *,
        policies: Mapping[str, str] | None = None,
        facts: Mapping[str, Any] | None = None,
        samples: int | None = None,
        parameters: str = "",
        socket: str = "",
        share_rows: bool = False,
    ) -> None:
        """Take the options of starling.session.

        share_rows says that the loss is a mean over independent rows, so that peers may divide a micro-batch.
        """
        self._rows = share_rows
        self._options: dict[str, Any] = {"policies": policies, "facts": facts, "samples": samples}
        self._options.update(parameters=parameters, socket=socket)
        self._generators: list[Any] | None = None  # before Lightning began its first pass
        self._losses: list[Any] = []
        self._has_gradients = self._partial_epoch = False
        self._clock: LightningClock | None = None
        self._batches: LightningBatches | None = None
        self._checkpoints: Checkpoints | None = None
        self._overrides: list[Overrides] = []

    def __getstate__(self) -> dict[str, Any]:
        """Leave out the connection when a script copies or pickles its Trainer."""
        kept = {name: value for name, value in vars(self).items() if name not in ("mesh", "_overflows")}
        return kept | {"_clock": None, "_batches": None, "_checkpoints": None, "_overrides": []}

    def on_fit_start(self, trainer: Any, module: Any) -> None:
        self._generators = global_states()

    def on_train_start(self, trainer: Any, module: Any) -> None:
        self.mesh = callbacks.join(module, trainer.optimizers, int(trainer.global_step), self._options)
        self.steps = trainer.global_step
        self._overflows = callbacks.Overflows(getattr(trainer.precision_plugin, "scaler", None), module, self.mesh)
        self._losses, self._partial_epoch = [], False
        restored = trainer.ckpt_path and any(hasattr(loader, "state_dict") for loader in _loaders(trainer))
        changed = self._prepare_loaders(trainer)
        if self.mesh.session.clock.reading.clocked and can_follow(trainer):
            self._clock = LightningClock(self.mesh.session, trainer)
            self._add_history(trainer)
            loader, *others = _loaders(trainer)
            self.mesh.session.clock.learn_rows(rows_of(loader) * trainer.accumulate_grad_batches * self.mesh.ranks)
            if self.mesh.session.decision.applies:
                self._follow_speaker(trainer)
            if self._share(trainer):
                changed = True
            elif not changed and not others and not hasattr(loader, "state_dict"):
                changed = self._clock.continue_passes(loader)
        elif trainer.accumulate_grad_batches > 1 and "line_search_fn" in trainer.optimizers[0].param_groups[0]:
            decline(self.mesh, SEVERAL_GRADIENTS)
        if changed and self.mesh.peer and not restored:
            fit_loop.restart_epoch(trainer)
        if self.mesh.stopped or callbacks.has_finished(self.mesh):
            self.mesh.session.training.settle()
            _stop(trainer)

    def on_train_epoch_start(self, trainer: Any, module: Any) -> None:
        if not self._batches:
            self._prepare_loaders(trainer)

    def on_train_batch_start(self, trainer: Any, module: Any, batch: Any, index: int) -> None:
        self.steps = int(trainer.global_step)  # the clock may have moved it

    def on_after_backward(self, trainer: Any, module: Any) -> None:
        if self._batches:
            self._batches.after_backward()

    def on_before_optimizer_step(self, trainer: Any, module: Any, optimizer: Any) -> None:
        self.on_after_backward(trainer, module)  # the last training_step may have returned no loss
        if self._clock:
            self._clock.before_step(optimizer)
        self._has_gradients |= any(p.grad is not None for group in optimizer.param_groups for p in group["params"])

    def on_train_batch_end(self, trainer: Any, module: Any, outputs: Any, batch: Any, index: int) -> None:
        loss = outputs.get("loss") if isinstance(outputs, Mapping) else outputs
        if loss is not None:
            mean = loss.detach().float().mean() if hasattr(loss, "detach") else loss
            self._losses.append(mean * trainer.accumulate_grad_batches)  # Lightning has divided by it
        if int(trainer.global_step) == self.steps:
            return  # gradients accumulate
        if self.mesh.session.training.repeats:
            self._take_state_again(trainer)
            self.mesh.step()
        # Lightning also counts skipped steps.
        elif not module.automatic_optimization or not self._overflows.skipped(not self._has_gradients):
            self.mesh.step(sum(self._losses) / len(self._losses) if self._losses else None)
            if self.mesh.peer and trainer.log_every_n_steps and self.mesh.steps % trainer.log_every_n_steps == 0:
                callbacks.report(self.mesh, trainer.callback_metrics)
        else:
            callbacks.skip(self.mesh)
        last = self._clock is not None and self._clock.after_step()
        if self.mesh.session.training.repeats and last:  # the run has ended with the step of a state
            self._take_state_again(trainer)
        self.mesh.session.training.settle()
        self.steps = int(trainer.global_step)
        self._losses, self._has_gradients = [], False
        ends_epoch = trainer.is_last_batch or index + 1 == trainer.num_training_batches
        last |= 0 < trainer.max_steps <= self.steps or ends_epoch and trainer.current_epoch + 1 == trainer.max_epochs
        if self.mesh.stopped:
            self._partial_epoch = not ends_epoch
            if self._checkpoints:
                self._checkpoints.is_extra = callbacks.is_paused(self.mesh) and not ends_epoch
            _stop(trainer)
        elif last:
            self.mesh.close()  # the last validation and checkpoint get the final average

    def on_validation_end(self, trainer: Any, module: Any) -> None:
        if hasattr(self, "mesh"):
            callbacks.report(self.mesh, trainer.callback_metrics)

    def on_save_checkpoint(self, trainer: Any, module: Any, checkpoint: dict[str, Any]) -> None:
        """Record an epoch that a stop interrupted as unfinished, so that ckpt_path trains the rest of it."""
        if self._partial_epoch and "loops" in checkpoint:
            fit_loop.mark_unfinished(checkpoint)

    def on_train_end(self, trainer: Any, module: Any) -> None:
        self.mesh.close()
        if self._checkpoints and not self.mesh.session.stopped:
            self._checkpoints.complete()
        self._release()

    def on_exception(self, trainer: Any, module: Any, exception: BaseException) -> None:
        if hasattr(self, "mesh"):
            self.mesh.close(exception)
        self._release()

    def _add_history(self, trainer: Any) -> None:
        self._checkpoints = Checkpoints(self.mesh, trainer)
        self.mesh.session.training.add("figures", Held(History(trainer)))
        self.mesh.session.training.add("best models", Held(self._checkpoints))

    def _take_state_again(self, trainer: Any) -> None:
        session = self.mesh.session
        session.training.repeat(session.clock.origin + int(trainer.global_step))
        session.training.settle()

    def _follow_speaker(self, trainer: Any) -> None:
        loop = trainer.fit_loop
        self._overrides = [Overrides(each) for each in (loop, loop.epoch_loop, loop.epoch_loop.val_loop)]
        *training, validation = self._overrides
        for each in training:
            each.wrap("on_advance_end", partial(self._defer_stop, trainer))
        if can_divide(self.mesh, self._options["policies"]):
            evaluation.divide(self.mesh, trainer, validation)

    def _defer_stop(self, trainer: Any, end: Callable[..., None], *args: Any) -> None:
        """Train on although a callback asks to stop, unless this peer decides."""
        end(*args)
        if trainer.should_stop and (self.mesh.session.training.repeats or self.mesh.session.decision.defers()):
            trainer.should_stop = False

    def _share(self, trainer: Any) -> bool:
        """Offer to share the micro-batches of each step with the other peers, and report whether that works."""
        loaders = list(_loaders(trainer))
        divisible = trainer.accumulate_grad_batches > 1 or self._rows or guided.is_possible(rows_of(loaders[0]))
        if not divisible or not self.mesh.session.clock.reading.sharing:
            return False
        if why := obstacle(trainer, loaders, self.mesh):
            decline(self.mesh, why)
            return False
        self._batches = LightningBatches(self.mesh, trainer, loaders[0], self._rows, self._generators)
        return True

    def _release(self) -> None:
        while self._overrides:
            self._overrides.pop().release()
        checkpoints, self._checkpoints = self._checkpoints, None
        if checkpoints:
            checkpoints.release()
        batches, self._batches = self._batches, None
        if batches:
            batches.release()
        clock, self._clock = self._clock, None
        if clock:
            clock.release()

    def _prepare_loaders(self, trainer: Any) -> bool:
        changed = False
        for loader in _loaders(trainer):
            changed |= callbacks.separate(loader, self.mesh, self.mesh.steps)  # Lightning skips no batches
            changed |= callbacks.adopt_shares(loader, skips=False)
        return changed


def _loaders(trainer: Any) -> Iterator[Any]:
    return _flatten(trainer.train_dataloader)


def _flatten(loaders: Any) -> Iterator[Any]:
    """Yield the loaders in nested lists and dicts."""
    if isinstance(loaders, (list, tuple, dict)):
        for part in loaders.values() if isinstance(loaders, dict) else loaders:
            yield from _flatten(part)
    else:
        yield loaders


def _stop(trainer: Any) -> None:
    trainer.should_stop = True
    fit_loop.lift_minimum(trainer)
