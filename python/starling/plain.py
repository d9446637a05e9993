"""Reading pickles that hold data and nothing that runs: checkpoints may come from elsewhere."""

from __future__ import annotations

import io
import pickle
from typing import Any

# What pickles of containers, arrays and tensors call. None of it runs anything of theirs.
KNOWN = {
    "builtins": {"int", "set", "frozenset", "slice", "complex", "range", "bytearray"},
    "collections": {"OrderedDict", "Counter", "deque"},
    "_codecs": {"encode"},
    "numpy": {"ndarray", "dtype"},
    "numpy.core.multiarray": {"_reconstruct", "scalar"},
    "numpy._core.multiarray": {"_reconstruct", "scalar"},
    "numpy.core.numeric": {"_frombuffer"},
    "numpy._core.numeric": {"_frombuffer"},
    "starling.pytorch": {"tensor_from"},
    "torch": {"Size", "device"},
}


class Unpickler(pickle.Unpickler):
    """A reader that refuses all other functions and classes."""

    def find_class(self, module: str, name: str) -> Any:
        """Return what a pickle names, if it is known."""
        if name in KNOWN.get(module, ()):
            return super().find_class(module, name)
        raise pickle.UnpicklingError(f"{module}.{name} is neither a number, a text, a container, an array nor a tensor")


def loads(blob: bytes) -> Any:
    """Read a pickle."""
    return Unpickler(io.BytesIO(blob)).load()
