"""Keeps layers that loading has quantised or rearranged, so that later runs need not convert them again."""

from __future__ import annotations

import hashlib
import json
import os
import sys
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import torch

from . import absent, parameters, store
from .copies import Recipe
from .window import Layer

FORMAT = 1
LIBRARIES = ("torch", "transformers", "bitsandbytes")
PART = "/"  # between the name of a weight and that of one of its scales


class Cache:
    """The converted weights of one model. Each conversion has a safetensors file, which appears only when complete."""

    def __init__(self, model: Any, files: list[store.File], device: torch.device, settings: list[Any]) -> None:
        """The settings are all else that determines the values."""
        self._model = model
        self._device = device
        sources = [(os.path.realpath(file.path), file.version) for file in files]
        versions = [getattr(sys.modules.get(name), "__version__", "") for name in LIBRARIES]
        identity = [FORMAT, sources, versions, device.type, type(model).__name__, model.config.to_dict(), settings]
        self._key = json.dumps(identity, default=str, sort_keys=True)

    def _path(self, conversion: str) -> Path:
        return store.folder() / f"{hashlib.sha256(f'{self._key} {conversion}'.encode()).hexdigest()[:32]}.safetensors"

    def add(self, conversion: str, weights: Mapping[str, Any]) -> None:
        """Store the results of a conversion. If another peer of this host was quicker, its file stays."""
        tensors = {}
        for name, weight in weights.items():
            tensors[name] = weight.data
            tensors.update({name + PART + key: value for key, value in _scales(weight).items()})
        path = store.write(tensors, durable=True)
        try:
            with suppress(FileExistsError):
                os.link(path, self._path(conversion))
        except OSError:  # a file system without links
            os.replace(path, self._path(conversion))
        store.remove(path)

    def get(self, conversion: str, layer: Layer) -> dict[str, Any]:
        """Return the results of a conversion as absent parameters, or none. A damaged file is deleted."""
        if not (path := self._path(conversion)).exists():
            return {}
        if (extents := store.extents(store.File(path))) is None:
            store.remove(str(path))
            return {}
        tensors = {name: absent.of(Recipe(extent, self._device), layer) for name, extent in extents.items()}
        weights = {}
        for name in (name for name in tensors if PART not in name):
            scales = {key.partition(PART)[2]: t for key, t in tensors.items() if key.startswith(name + PART)}
            if scales:
                owner = self._model.get_submodule(name.rpartition(".")[0])
                weights[name] = parameters.like(_quantised_pattern(owner, tensors[name], scales), tensors[name])
            else:
                weights[name] = parameters.plain(tensors[name])
        return weights


def _scales(weight: Any) -> dict[str, torch.Tensor]:
    if getattr(weight, "quant_state", None) is not None:
        return dict(weight.quant_state.as_dict(packed=True))
    return {"SCB": weight.SCB} if getattr(weight, "SCB", None) is not None else {}


def _quantised_pattern(owner: Any, values: torch.Tensor, scales: dict[str, Any]) -> torch.Tensor:
    """Return a parameter without values that has the class and the scales of a stored one."""
    empty = torch.empty(0, dtype=values.dtype, device=values.device)
    library = sys.modules["bitsandbytes"].nn
    owner._is_hf_initialized = True
    small = {key: absent.resident(t) for key, t in scales.items()}
    if "SCB" in scales:
        return library.Int8Params(empty, requires_grad=False, CB=empty, SCB=small["SCB"])  # type: ignore[no-any-return]
    pattern = library.Params4bit.from_prequantized(empty, small, device=empty.device, module=owner)
    pattern.quant_state.absmax = scales["absmax"]
    return pattern  # type: ignore[no-any-return]
