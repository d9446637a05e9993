"""What starling run changes in each of Lightning's two packages."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ..._auto import command, folders, trainers
from ..._hooks.patches import around


def attach(package: Any) -> None:
    """Add MeshCallback to each fit. Lightning's entry point for callbacks would need an installed distribution."""

    def fit(original: Callable[..., Any], trainer: Any, *args: Any, **options: Any) -> Any:
        if trainers.needs_callback(trainer.callbacks):
            command.claim(package.__name__.partition(".")[0], "Trainer")
            from ...lightning import MeshCallback

            before_checkpoints = len(trainer.callbacks) - len(trainer.checkpoint_callbacks)
            trainer.callbacks.insert(before_checkpoints, MeshCallback())
        with command.running(trainer):
            return original(trainer, *args, **options)

    around(package.Trainer, "fit", fit)
    for name in "validate", "test", "predict":
        around(package.Trainer, name, trainers.evaluate)


def restrict(package: Any) -> None:
    """Let only the speaker write to shared folders."""
    saves = "_save_topk_checkpoint _save_last_checkpoint"
    folders.restrict(package.callbacks.ModelCheckpoint, saves, lambda call: call["self"].dirpath)
    for logger in package.loggers.CSVLogger, package.loggers.TensorBoardLogger:
        folders.restrict(logger, "log_hyperparams log_metrics save", lambda call: call["self"].save_dir)


def restrict_cli(module: Any) -> None:
    """Patch the callback that writes config.yaml, and fails if another peer has done so."""
    folders.restrict(module.SaveConfigCallback, "setup", lambda call: call["trainer"].log_dir)
