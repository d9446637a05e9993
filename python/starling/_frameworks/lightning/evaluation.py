"""Divides Lightning's validations. The result of a batch is what it logs, and what it adds to torchmetrics' states."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from ..._evaluation import tensors
from ..._evaluation.division import Division, Evaluations
from ..._hooks import fit_loop
from ..._hooks.trainer import Overrides, overriding
from ...mesh import Mesh

# Hooks that may read something else that validation_step has stored or returned.
READERS = ("on_validation_batch_end", "on_validation_epoch_end", "on_validation_end", "on_train_epoch_end")
# The options of LightningModule.log that a peer takes from another.
OPTIONS = {"prog_bar", "logger", "on_step", "on_epoch", "enable_graph", "sync_dist", "add_dataloader_idx", "batch_size"}
OPTIONS |= {"sync_dist_group", "rank_zero_only", "reduce_fx"}
VALUES = (None, "mean", "sum", "min", "max")  # besides truth values and counts


def divide(mesh: Mesh, trainer: Any, overrides: Overrides) -> None:
    """Divide the validations until the overrides, which are those of the validation loop, are released."""
    hooks = [getattr(each, name) for each in (trainer.lightning_module, *trainer.callbacks) for name in READERS]
    is_known = all(hook.__module__.startswith(("lightning.", "pytorch_lightning.", "starling.")) for hook in hooks)
    metrics = {name: each for name, each in trainer.lightning_module.named_modules() if hasattr(each, "_reductions")}
    reductions = {getattr(way, "__name__", "") for each in metrics.values() for way in each._reductions.values()}
    if is_known and reductions <= {"dim_zero_sum"} and trainer.val_check_batch:
        validations = _Validations(mesh, trainer, metrics)
        overrides.wrap("_store_dataloader_outputs", validations.end_loader)
        overrides.wrap("_evaluation_step", validations.defer)


class _Validations:
    def __init__(self, mesh: Mesh, trainer: Any, metrics: dict[str, Any]) -> None:
        self._trainer = trainer
        self._module = trainer.lightning_module
        self._metrics = metrics
        self._states = [(each, name) for each in metrics.values() for name in each._reductions]
        self._evaluations = Evaluations(mesh)
        self._division: Division | None = None
        self._window: list[tuple[Any, ...]] = []  # the arguments of _step

    def defer(self, original: Callable[..., None], batch: Any, index: int, loader: int, *rest: Any) -> None:
        trainer = self._trainer
        if index == 0:
            in_epoch, in_all = fit_loop.batches(trainer)
            done = in_all if trainer.check_val_every_n_epoch is None else in_epoch
            self._division = self._evaluations.begin((trainer.current_epoch, done // trainer.val_check_batch), loader)
        reads_by_itself = any(each is not None for each in rest)
        if self._division is None or reads_by_itself:
            return original(batch, index, loader, *rest)
        self._step = original
        self._window.append((batch, index, loader, *rest))
        if len(self._window) == self._division.window:
            self._flush()

    def end_loader(self, original: Callable[[], None]) -> None:
        self._flush()
        original()

    def _flush(self) -> None:
        window, self._window = self._window, []
        results = self._division.run(window, self._compute, self._decode) if self._division else ()
        for arguments, replay in zip(window, results):
            if replay is not None:
                with overriding(self._trainer.strategy, "validation_step", replay):
                    self._step(*arguments)

    def _compute(self, arguments: tuple[Any, ...]) -> tuple[None, Any]:
        logs: list[Any] = []

        def log(original: Callable[..., None], name: str, value: Any, *args: Any, **options: Any) -> None:
            original(name, value, *args, **options)
            metric = next((key for key, each in self._metrics.items() if each is value), None)
            logs.append([name, metric or float(value), args, options])

        before = [getattr(*state).clone() for state in self._states]
        with overriding(self._module, "log", log):
            self._step(*arguments)
        added = [getattr(*state) - old for state, old in zip(self._states, before)]
        logs_each_step = any(options.get("on_step") for *_, options in logs)
        return None, None if logs_each_step or not logs else [logs, tensors.encode(added)]

    def _decode(self, note: Any) -> Callable[..., None]:
        logs = []
        for name, value, args, options in note[0]:
            is_plain = all(isinstance(each, int) or each in VALUES for each in (*args, *options.values()))
            if not is_plain or options.keys() - OPTIONS:
                raise ValueError(f"unknown options for the figure {name}")
            logged = self._metrics[value] if isinstance(value, str) else float(value)
            logs.append(partial(self._module.log, str(name), logged, *args, **options))
        added = tensors.decode(note[1], self._module.device)

        def replay(*_: Any) -> None:
            totals = [getattr(*state) + more for state, more in zip(self._states, added)]
            for (metric, name), total, more in zip(self._states, totals, added):
                if more.any():  # else it may be a metric of training
                    setattr(metric, name, total)
                    metric._update_count += 1
                    metric._computed = None
            for log in logs:
                log()

        return replay
