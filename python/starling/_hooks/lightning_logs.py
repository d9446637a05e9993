"""Reads and changes the private state of Lightning's logs, so that a restarted script can continue them."""

from __future__ import annotations

from typing import Any

from .hook import Hook

MEANS = Hook("continue the means that Lightning logs", "those of the epoch in which a script resumes lack some steps")
VERSION = Hook("return to the folder of Lightning's logger", "a resumed script writes to the next version")
ROWS = Hook("continue the file of Lightning's CSVLogger", "it lacks the rows from before a restart")
FIELDS = ("value", "cumulated_batch_size", "_forward_cache")


def means(trainer: Any) -> dict[str, dict[str, Any]]:
    """Return the sums from which Lightning computes the numbers that the training steps have logged."""
    with MEANS.guard():
        results = trainer.fit_loop.epoch_loop._results.items()
        current = {key: each for key, each in results if each.is_tensor and not each.has_reset}
        return {key: {name: getattr(each, name, None) for name in FIELDS} for key, each in current.items()}
    return {}


def set_means(trainer: Any, saved: dict[str, dict[str, Any]]) -> None:
    """Restore a result of means, for the names that this process has logged too."""
    with MEANS.guard():
        for key, each in trainer.fit_loop.epoch_loop._results.items():
            for name in FIELDS if key in saved and each.is_tensor else ():
                if (own := getattr(each, name, None)) is not None and saved[key][name] is not None:
                    setattr(each, name, saved[key][name].to(own).reshape(own.shape))
                    each._computed = None


def set_version(logger: Any, version: int) -> None:
    """Make a CSVLogger or a TensorBoardLogger write to another version."""
    with VERSION.guard():
        if logger._experiment is not None:
            logger.finalize("success")
        logger._version = version
        logger._experiment = None
        if logger.version != version:
            VERSION.fail("it keeps its version elsewhere")


def set_rows(logger: Any, rows: list[dict[str, Any]]) -> None:
    """Give a CSVLogger whose file was deleted the rows with which it begins again."""
    with ROWS.guard():
        writer = logger.experiment
        writer.metrics_keys.clear()
        writer.metrics[:] = rows
        logger.save()
