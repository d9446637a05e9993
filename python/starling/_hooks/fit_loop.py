"""Changes the private state of Lightning's training loop, where a callback has no public way."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .hook import Hook

RESTART = Hook(
    "restart Lightning's first epoch",
    "in that epoch peers may draw equal batches, and a result of starling.shard may have the wrong length",
)
MINIMUM = Hook("lift min_epochs and min_steps", "Lightning trains alone until it reaches them")
PROGRESS = Hook("record the interrupted epoch as unfinished", "ckpt_path resumes with the next epoch")
COUNTERS = Hook("move Lightning's counters of steps and epochs", "this peer does not finish sooner")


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


def has_counters(trainer: Any) -> bool:
    """Report whether the functions below work. They do not check that themselves."""
    with COUNTERS.guard():
        loop = trainer.fit_loop.epoch_loop
        step = trainer.global_step
        set_step(trainer, step + 1)
        moved = trainer.global_step == step + 1
        set_step(trainer, step)
        skip(trainer, 0, 0, batches(trainer)[0], 0)
        if moved and callable(loop.advance) and callable(loop.update_lr_schedulers):
            return True
        COUNTERS.fail("the Trainer keeps them elsewhere")
    return False


def reads_on_demand(trainer: Any) -> bool:
    """Report whether Lightning reads each batch just before it trains on it."""
    fetcher = getattr(trainer.fit_loop, "_data_fetcher", None)
    return hasattr(fetcher, "prefetch_batches") and getattr(fetcher, "length", None) is not None


def precede(trainer: Any, name: str, first: Callable[[], None]) -> Callable[[], None]:
    """Call a function before each call of a method of the epoch loop. Return a function that undoes this."""
    loop = trainer.fit_loop.epoch_loop
    method = getattr(loop, name)

    def both(*args: Any, **options: Any) -> Any:
        first()
        return method(*args, **options)

    setattr(loop, name, both)
    return lambda: delattr(loop, name)


def batches(trainer: Any) -> tuple[int, int]:
    """Return the numbers of batches that were begun in this epoch and in all."""
    progress = trainer.fit_loop.epoch_loop.batch_progress
    return progress.current.ready, progress.total.ready


def set_step(trainer: Any, step: int) -> None:
    """Set global_step."""
    trainer.fit_loop.epoch_loop.automatic_optimization.optim_progress.optimizer.step.total.completed = step


def skip(trainer: Any, steps: int, epochs: int, batch: int, batches_in_epoch: int) -> None:
    """Move the other counters ahead by some steps, which lead to a batch of this or a later epoch."""
    fit, loop = trainer.fit_loop, trainer.fit_loop.epoch_loop
    in_epoch = batch - loop.batch_progress.current.ready
    loop._batches_that_stepped += steps
    fit._data_fetcher.fetched += in_epoch
    loop.batch_progress.is_last_batch |= 0 < batches_in_epoch == batch
    for counters, count in (
        (loop.batch_progress.current, in_epoch),
        (loop.batch_progress.total, in_epoch + epochs * batches_in_epoch),
        (fit.epoch_progress.current, epochs),
        (fit.epoch_progress.total, epochs),
    ):
        for name in "ready", "started", "processed", "completed":
            setattr(counters, name, getattr(counters, name) + count)
