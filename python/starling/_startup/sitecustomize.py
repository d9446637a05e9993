"""Python imports this module at its start under starling run, which puts this folder first on PYTHONPATH.

It imports nothing of the package until the process imports a library of PATCHES.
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

_LIGHTNING = ["_frameworks.lightning.auto.attach", "_frameworks.lightning.auto.restrict"]

# The functions of the package that get each module after its import.
PATCHES = {
    "numpy.random": [],  # only for _starling_seeds
    "torch": [
        "_auto.plain.watch",
        "_unedited.auto.attach",
        "_declared.auto.attach",
        "_auto.plateau.torch",
        "_auto.folders.torch",
    ],
    "safetensors.torch": ["_auto.folders.safetensors"],
    "transformers.modeling_utils": ["_layers.loading.attach"],
    "transformers.trainer": [
        "_frameworks.huggingface.repeating.attach",
        "_frameworks.huggingface.auto.attach",
        "_frameworks.huggingface.auto.restrict",
        "_frameworks.huggingface.loggers.restrict",
    ],
    "axolotl.kernels.quantize": ["_layers.kernels.axolotl"],
    "lightning.pytorch": _LIGHTNING,
    "pytorch_lightning": _LIGHTNING,
    "lightning.pytorch.cli": ["_frameworks.lightning.auto.restrict_cli"],
    "pytorch_lightning.cli": ["_frameworks.lightning.auto.restrict_cli"],
    "keras": [
        "_frameworks.keras.auto.attach",
        "_frameworks.keras.auto.restrict",
        "_frameworks.keras.auto.follow_plateaus",
    ],
    "accelerate": ["_frameworks.accelerate.attach", "_frameworks.accelerate.restrict"],
    "huggingface_hub.hf_api": ["_auto.hub.restrict"],
    "wandb": ["_auto.loggers.wandb"],
    "mlflow.tracking._tracking_service.client": ["_auto.loggers.mlflow", "_auto.experiments.mlflow"],
    "mlflow.models.model": ["_auto.loggers.mlflow_models"],
    "torch.utils.tensorboard.writer": ["_auto.folders.tensorboard"],
    "tensorboardX.writer": ["_auto.folders.tensorboard"],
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
        if seeds := sys.modules.get("_starling_seeds"):
            seeds.after_import(module)
        if not (patches := PATCHES.pop(self._spec.name, [])):
            return
        try:
            auto = import_module("starling._auto")
        except ImportError:  # a tool in another environment; the launcher has checked that of the command
            return
        auto.patch(module, patches)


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
        if seed := os.environ.get("STARLING_SEED"):
            import_module("_starling_seeds").begin(seed)
        if gpu := os.environ.get("STARLING_GPU"):
            import_module("_starling_gpu").keep(gpu)
        if os.environ.get("STARLING_COPY") and os.environ.get("STARLING_RECORDS"):
            import_module("_starling_writes").watch(os.environ["STARLING_COPY"], os.environ["STARLING_RECORDS"])
    run_next()
