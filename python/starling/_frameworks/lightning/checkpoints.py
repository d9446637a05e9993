"""Keeps the checkpoints of a Lightning Trainer as they would be without stops, and remembers the best ones."""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from ..._hooks.trainer import Overrides, overriding
from ...mesh import Mesh
from ..best import BestWeights
from ..ledger import Ledger
from . import loggers

PATHS = ("best_model_path", "kth_best_model_path", "last_model_path")  # attributes of a ModelCheckpoint
SCORES = ("best_model_score", "current_score", "kth_value")


class Checkpoints:
    """A part of the training state. It has the states of the ModelCheckpoints, with paths relative to their folders."""

    def __init__(self, mesh: Mesh, trainer: Any) -> None:
        self._mesh = mesh
        self._trainer = trainer
        self._callbacks = [each for each in trainer.checkpoint_callbacks if hasattr(each, "best_k_models")]
        self._ledgers = [Ledger(folder, mesh) for folder in loggers.continue_versions(mesh, trainer)]
        for each in self._ledgers:  # they mark the versions of this run
            each.write()
        self._ledger = self._ledgers[0] if self._ledgers else Ledger(str(trainer.default_root_dir), mesh)
        self._best = {each.state_key: BestWeights(mesh) for each in self._callbacks if each.monitor}
        self._unwritten: set[str] = set()  # the keys of the callbacks whose best checkpoint is that of a loaded state
        self._earlier: set[str] = set()  # see _note_earlier
        self._note_earlier()
        self.is_extra = False  # only a stop causes the next checkpoints
        self._overrides = [Overrides(each) for each in self._callbacks]
        for callback, overrides in zip(self._callbacks, self._overrides):
            overrides.wrap("_save_topk_checkpoint", partial(self._save_best, callback))
            overrides.wrap("_save_last_checkpoint", self._save_last)

    def _save_best(self, callback: Any, save: Callable[..., None], *args: Any) -> None:
        """Wrap the method that saves by a score, or regularly if the callback has none."""
        would_displace = self.is_extra and callback.monitor and callback.best_model_path
        if self._mesh.session.training.repeats or would_displace:
            return
        written = self._save(partial(save, *args))
        if callback.monitor and callback.best_model_path in written:
            self._best[callback.state_key].keep()
            self._unwritten.discard(callback.state_key)

    def _save_last(self, save: Callable[..., None], *args: Any) -> None:
        if not self._mesh.session.training.repeats:
            self._save(partial(save, *args))

    def _save(self, save: Callable[[], None]) -> list[str]:
        """Return the paths that a callback writes."""
        written = []

        def record(write: Callable[..., None], path: str, *args: Any, **options: Any) -> None:
            write(path, *args, **options)
            written.append(path)
            self._earlier.discard(os.path.relpath(path))
            self._ledger.add(path, int(self._trainer.global_step), self.is_extra)

        self._remove_outdated()
        with overriding(self._trainer, "save_checkpoint", record):
            save()
        return written

    def _remove_outdated(self) -> None:
        """Remove the earlier files that an uninterrupted script would not have now. They may also take up names."""
        known = {os.path.relpath(path) for each in self._callbacks for path in _paths_of(each)}
        keeps_all = any(each.save_top_k == -1 for each in self._callbacks)
        step = int(self._trainer.global_step)
        for name, entry in self._ledger.entries.items():
            is_kept = name in known or keeps_all and entry.step < step and not entry.is_extra
            if name in self._earlier and not is_kept and self._ledger.is_writable and self._is_checkpoint(name):
                Path(name).unlink(missing_ok=True)

    def _is_checkpoint(self, path: str) -> bool:
        resolved = Path(os.path.abspath(path))
        return any(resolved.is_relative_to(os.path.abspath(each.dirpath)) for each in self._callbacks)

    def complete(self) -> None:
        """End a training that has not been stopped. Write the best models that this peer has missed."""
        for callback in self._callbacks:
            if callback.state_key in self._unwritten:
                save = partial(self._trainer.save_checkpoint, callback.best_model_path, weights_only=True)
                self._best[callback.state_key].write_missed(callback.best_model_path, self._ledger, save)
        self._remove_outdated()
        for each in self._ledger, *self._ledgers:
            each.remove()

    def release(self) -> None:
        """Undo the patches."""
        for overrides in self._overrides:
            overrides.release()

    def state_dict(self) -> dict[str, Any]:
        return {each.state_key: self._state_of(each) for each in self._callbacks if "://" not in str(each.dirpath)}

    def _state_of(self, callback: Any) -> dict[str, Any]:
        def relative(path: str) -> str:
            return path and os.path.relpath(path, callback.dirpath)

        best = self._best.get(callback.state_key)
        return {
            **{name: relative(getattr(callback, name)) for name in PATHS},
            **{name: getattr(callback, name) for name in SCORES},
            "best_k_models": {relative(path): score for path, score in callback.best_k_models.items()},
            "weights": best.values if best else [],
        }

    def load_state_dict(self, states: dict[str, Any]) -> None:
        for callback in self._callbacks:
            if callback.state_key in states:
                self._load(callback, states[callback.state_key])
        self._note_earlier()

    def _note_earlier(self) -> None:
        """The files so far may be outdated if the script now follows an uninterrupted one from another step."""
        is_exact = self._mesh.session.training.position is not None
        resumed = {os.path.relpath(self._trainer.ckpt_path)} if self._trainer.ckpt_path else set()
        self._earlier = self._ledger.entries.keys() - resumed if is_exact else set()

    def _load(self, callback: Any, state: dict[str, Any]) -> None:
        def located(name: str) -> str:
            path = name and os.path.normpath(os.path.join(callback.dirpath, name))
            if path and not (self._is_checkpoint(path) and path.endswith(callback.FILE_EXTENSION)):
                raise ValueError(f"{name!r} is no checkpoint in {callback.dirpath}")
            return path

        device = self._trainer.strategy.root_device
        paths = {name: located(state[name]) for name in PATHS}
        scores = {name: None if state[name] is None else state[name].to(device) for name in SCORES}
        models = {located(name): score.to(device) for name, score in state["best_k_models"].items()}
        if callback.monitor and paths["best_model_path"]:
            self._best[callback.state_key].load(state["weights"])
            self._unwritten.add(callback.state_key)
        vars(callback).update(paths, **scores, best_k_models=models)


def _paths_of(callback: Any) -> list[str]:
    return list(filter(None, [*callback.best_k_models, *(getattr(callback, name) for name in PATHS)]))
