"""Reads the output of `starling model export` into a Keras model."""

from __future__ import annotations

import os
import struct
from pathlib import Path
from typing import Any

import numpy as np

from ..._agent import safetensors
from ...model import DTYPE_NAMES
from . import names, variables


def load_weights(model: Any, path: str | os.PathLike[str]) -> None:
    """Load the file or directory that `starling model export` has written into a built model, on any back end.

    If the weights do not fit, it raises ValueError and changes nothing.
    """
    weights = [w for w in names.weights(model) if 0 not in w.variable.shape]
    arrays = _read(Path(path))
    ours, theirs = {w.name: list(w.variable.shape) for w in weights}, {k: list(a.shape) for k, a in arrays.items()}
    for name in {**ours, **theirs}:
        if ours.get(name) != theirs.get(name):
            raise ValueError(
                f'"{name}" is {theirs.get(name, "missing")} in {path} and {ours.get(name, "missing")} in the model: '
                "build the model as the training script did"
            )
    for weight in weights:
        weight.variable.assign(np.array(arrays[weight.name]))
    for layer in {id(w.layer): w.layer for w in weights if names.is_adapted(w)}.values():
        variables.finalize(layer)


def _read(path: Path) -> dict[str, Any]:
    file = path / "model.safetensors" if path.is_dir() else path
    if file.suffix == ".npz":
        with np.load(file, allow_pickle=False) as arrays:
            return dict(arrays)
    try:
        tensors = safetensors.read(file.read_bytes())
        return {name: np.frombuffer(data, DTYPE_NAMES[dtype]).reshape(shape) for (name, shape, dtype), data in tensors}
    except (AttributeError, KeyError, TypeError, ValueError, struct.error) as error:
        raise ValueError(f"{file} is not a safetensors file: write one with starling model export") from error
