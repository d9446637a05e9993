"""Keeps the checkpoints of a Hugging Face Trainer as they would be without stops, and remembers the best one."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable
from typing import Any

from ..._hooks.trainer import Overrides
from ...mesh import Mesh
from ..best import BestWeights
from ..ledger import Ledger

PREFIX = "checkpoint-"


class Checkpoints:
    """A part of the training state."""

    def __init__(self, mesh: Mesh, trainer: Any, overrides: Overrides) -> None:
        self._trainer = trainer
        self._ledger = Ledger(str(trainer.args.output_dir), mesh)
        self._best = BestWeights(mesh)
        self._is_loaded = False  # the best checkpoint is that of a loaded state
        self.is_extra = False  # only a stop causes the next checkpoint
        overrides.wrap("_save_checkpoint", self._save)
        overrides.wrap("_load_best_model", self._load_best)

    def _folder(self, step: int) -> str:
        return os.path.join(self._trainer.args.output_dir, f"{PREFIX}{step}")

    def _best_step(self) -> int | None:
        """Return the step of the best checkpoint. That of the best score may have none."""
        number = str(self._trainer.state.best_model_checkpoint).rpartition(PREFIX)[2]
        return int(number) if number.isdecimal() else None

    def _save(self, save: Callable[..., Any], *args: Any, **options: Any) -> Any:
        step = int(self._trainer.state.global_step)
        if self.is_extra and self._ledger.has(self._folder(step)):
            return None
        self._remove_extras()
        result = save(*args, **options)
        self._ledger.add(self._folder(step), step, self.is_extra)
        if self._best_step() == step:
            self._best.keep()
            self._is_loaded = False
        return result

    def _remove_extras(self) -> None:
        for name, entry in self._ledger.entries.items():
            if entry.is_extra and name == os.path.relpath(self._folder(entry.step)) and self._ledger.is_writable:
                shutil.rmtree(name, ignore_errors=True)

    def _load_best(self, load: Callable[[], None]) -> None:
        self._write_best()
        load()

    def _write_best(self) -> None:
        """Write the model of the best checkpoint, if this peer has missed that."""
        if self._is_loaded:
            self._is_loaded = False
            folder = self._trainer.state.best_model_checkpoint
            self._best.write_missed(folder, self._ledger, lambda: self._trainer.save_model(folder, _internal_call=True))

    def complete(self) -> None:
        """End a training that has not been stopped."""
        self._write_best()
        self._remove_extras()
        self._ledger.remove()

    def state_dict(self) -> dict[str, Any]:
        state = self._trainer.state
        scored = getattr(state, "best_global_step", None)
        return {
            "metric": None if state.best_metric is None else float(state.best_metric),
            "scored": None if scored is None else int(scored),
            "saved": self._best_step(),
            "weights": self._best.values,
        }

    def load_state_dict(self, saved: dict[str, Any]) -> None:
        """Keep a better model that only this peer has evaluated."""
        state, own = self._trainer.state, self._best_step()
        if saved["metric"] is None:
            return
        metric, sign = float(saved["metric"]), 1 if self._trainer.args.greater_is_better else -1
        is_earlier = own is not None and own < int(state.global_step) and bool(self._best.values)
        if is_earlier and sign * state.best_metric > sign * metric:
            return
        self._best.load(saved["weights"])
        self._is_loaded = saved["saved"] is not None
        state.best_metric = metric
        state.best_global_step = None if saved["scored"] is None else int(saved["scored"])
        state.best_model_checkpoint = self._folder(int(saved["saved"])) if self._is_loaded else None
