"""Changes the private state of Lightning's training loop, where a callback has no public way."""

from __future__ import annotations

from typing import Any

from .hook import Hook

RESTART = Hook(
    "restart Lightning's first epoch",
    "in that epoch peers may draw equal batches, and a result of starling.shard may have the wrong length",
)
MINIMUM = Hook("lift min_epochs and min_steps", "Lightning trains alone until it reaches them")
PROGRESS = Hook("record the interrupted epoch as unfinished", "ckpt_path resumes with the next epoch")


def restart_epoch(trainer: Any) -> None:
    """Iterate over the loaders again. Lightning begins the first epoch before it calls on_train_start."""
    with RESTART.guard():
        iter(trainer.fit_loop._data_fetcher)


def lift_minimum(trainer: Any) -> None:
    """Remove min_epochs and min_steps, which override should_stop and are read-only on the Trainer."""
    with MINIMUM.guard():
        trainer.fit_loop.min_epochs = trainer.fit_loop.epoch_loop.min_steps = None
        if trainer.min_epochs or trainer.min_steps:
            MINIMUM.fail("the Trainer keeps them elsewhere")


def mark_unfinished(checkpoint: dict[str, Any]) -> None:
    """Record the last epoch of a checkpoint as unfinished, so that ckpt_path trains the rest of it."""
    with PROGRESS.guard():
        progress = checkpoint["loops"]["fit_loop"]["epoch_progress"].values()
        for counts, epoch in [(counts, counts["started"] - 1) for counts in progress]:  # fails before any change
            checkpoint["epoch"] = counts["processed"] = counts["completed"] = epoch
