"""Continues the local files of Lightning's loggers, which would begin a new version in each process."""

from __future__ import annotations

import csv
import os
from pathlib import Path
from typing import Any

from ..._auto import folders
from ..._hooks import lightning_logs
from ..._summing import ranks
from ...mesh import Mesh
from .. import ledger

ROWS_FILE = "metrics.csv"
FORMULA = tuple("=+-@")  # a spreadsheet would run a name that begins with one of these


def local_loggers(trainer: Any, *kinds: str) -> list[Any]:
    """Return the loggers that are of one of some classes, and have a folder on this machine."""
    of_kinds = (each for each in trainer.loggers if any(cls.__name__ in kinds for cls in type(each).__mro__))
    return [each for each in of_kinds if "://" not in str(each.save_dir)]


def writes(trainer: Any, logger: Any) -> bool:
    """Report whether a logger writes its files in this process."""
    return bool(trainer.is_global_zero) and not folders.is_restricted(logger.save_dir)


def continue_versions(mesh: Mesh, trainer: Any) -> list[str]:
    """Return each logger to the version that has a ledger of this run, if there is one. Return their folders."""
    loggers = local_loggers(trainer, "CSVLogger", "TensorBoardLogger")
    versions = ranks.from_first(lambda: [_earlier_version(mesh, logger) for logger in loggers]) if loggers else []
    for logger, version in zip(loggers, versions):
        if version is not None:
            _return_to(trainer, logger, version, keeps_rows=mesh.session.training.position != 0)
    return [logger.log_dir for logger in loggers]


def _earlier_version(mesh: Mesh, logger: Any) -> int | None:
    versions = range(logger.version if type(logger.version) is int else 0)
    parent = Path(logger.log_dir).parent
    return next((each for each in reversed(versions) if ledger.is_of_run(parent / f"version_{each}", mesh)), None)


def _return_to(trainer: Any, logger: Any, version: int, keeps_rows: bool) -> None:
    new = Path(os.path.abspath(logger.log_dir))
    lightning_logs.set_version(logger, version)
    old = Path(os.path.abspath(logger.log_dir))
    for callback in trainer.checkpoint_callbacks:
        folder = Path(os.path.abspath(getattr(callback, "dirpath", None) or ""))
        if folder.is_relative_to(new):
            callback.dirpath = str(old / folder.relative_to(new))
    if new == old or not writes(trainer, logger):
        return
    # The new folder stays, because the script may have noted its path.
    for file in filter(Path.is_file, new.glob("*")):
        if file.name.startswith("events.out.tfevents") or (old / file.name).exists():
            file.unlink()
    if logger in local_loggers(trainer, "CSVLogger"):
        has_rows = keeps_rows and (old / ROWS_FILE).exists()
        replace_rows(logger, (old / ROWS_FILE).read_text().rpartition("\n")[0] if has_rows else "")
        if hyperparameters := trainer.lightning_module.hparams_initial:  # it writes them again with each row
            logger.log_hyperparams(hyperparameters)


def replace_rows(logger: Any, text: str) -> None:
    """Let a CSVLogger continue a table. Only its numbers count."""
    cells = (
        {name: cell for name, cell in row.items() if cell and not name.startswith(FORMULA)}
        for row in csv.DictReader(text.splitlines())
    )
    rows = [{name: int(cell) if cell.isdecimal() else float(cell) for name, cell in row.items()} for row in cells]
    Path(logger.log_dir, ROWS_FILE).unlink(missing_ok=True)
    lightning_logs.set_rows(logger, rows)
