"""Gives a peer its own order of batches and its own dropout masks, and new ones after a restart."""

from __future__ import annotations

import sys
import zlib
from typing import Any

import keras

from ..._hooks import keras_fit
from ...mesh import Mesh


def separate(mesh: Mesh, model: Any, fit: keras_fit.Fit | None) -> None:
    """Reseed the global generators, the seed generators of the layers, and the data."""

    def seed(source: object) -> int:
        return zlib.crc32(f"{source} {mesh.peer} {mesh.steps}".encode()) >> 2  # with room to count up in an int32

    mesh.separate_generators()
    weights = set(map(id, model.weights))
    for state in {id(v): v for v in model.variables if id(v) not in weights}.values():
        state.assign([seed(keras.ops.convert_to_numpy(state.value).tolist()), 0])
    if fit is None:
        return
    keras_fit.reshuffle(fit, seed(mesh.seed))
    loader = keras_fit.loader_of(fit)
    if loader is not None and "torch" in sys.modules:
        from .. import callbacks

        callbacks.separate(loader, mesh, mesh.steps)
        callbacks.adopt_shares(loader, skips=False)
