"""Python imports this module at its start under starling run, which puts this folder first on PYTHONPATH.

It imports nothing of Starling until the process imports a library of PATCHES.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import find_spec, module_from_spec
from types import ModuleType
from typing import Any

_LIGHTNING = ["trainers.lightning", "folders.lightning"]

# The functions of starling._auto that get each module after its import.
PATCHES = {
    "torch": ["plain.watch", "plateau.torch"],
    "transformers.trainer": ["trainers.huggingface", "folders.huggingface"],
    "lightning.pytorch": _LIGHTNING,
    "pytorch_lightning": _LIGHTNING,
    "lightning.pytorch.cli": ["folders.lightning_cli"],
    "pytorch_lightning.cli": ["folders.lightning_cli"],
    "keras": ["trainers.keras", "folders.keras", "plateau.keras"],
    "accelerate": ["prepared.attach", "folders.accelerate"],
    "huggingface_hub.hf_api": ["hub.restrict"],
    "wandb": ["loggers.wandb"],
    "mlflow.tracking._tracking_service.client": ["loggers.mlflow", "experiments.mlflow"],
    "mlflow.models.model": ["loggers.mlflow_models"],
    "torch.utils.tensorboard.writer": ["folders.tensorboard"],
    "tensorboardX.writer": ["folders.tensorboard"],
}


class Finder:
    """Gives the modules of PATCHES a Loader."""

    def __init__(self) -> None:
        self._finding: set[str] = set()

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name not in PATCHES or name in self._finding:
            return None
        self._finding.add(name)
        try:
            spec = find_spec(name)
        finally:
            self._finding.discard(name)
        if spec is not None and spec.loader is not None:
            loader: Any = Loader(spec)
            spec.loader = loader
        return spec


class Loader:
    """Runs a module with its own loader, and then patches it."""

    def __init__(self, spec: ModuleSpec) -> None:
        self._spec = spec
        self._loader: Any = spec.loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: ModuleType) -> None:
        self._spec.loader = vars(module)["__loader__"] = self._loader
        self._loader.exec_module(module)
        try:
            auto = import_module("starling._auto")
        except ImportError:  # a tool in another environment; the launcher has checked that of the command
            return
        auto.patch(module, PATCHES.pop(self._spec.name, []))


def run_next() -> None:
    """Run the sitecustomize that this module hides, if any."""
    others = [folder for folder in sys.path if not folder.endswith(os.path.join("starling", "_startup"))]
    spec = PathFinder.find_spec("sitecustomize", others)
    if spec is not None and spec.loader is not None:
        sys.modules[spec.name] = module_from_spec(spec)
        spec.loader.exec_module(sys.modules[spec.name])


if __name__ == "sitecustomize":
    if os.environ.get("STARLING_SOCKET") and os.environ.get("STARLING_ATTACH"):
        sys.meta_path.insert(0, Finder())
    run_next()
