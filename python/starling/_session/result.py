"""Passes tensors that a script changes after its last step to the agent, for the final checkpoint."""

from __future__ import annotations

import logging
import math
import os
import zlib
from collections.abc import Iterator
from contextlib import suppress

from .._agent.safetensors import header, width
from .._agent.spans import Span
from ..model import DTYPE_NAMES, Model

log = logging.getLogger("starling")

CHUNK = 1 << 18  # elements


class Result:
    """The safetensors file that the agent applies to its newest checkpoint once the script has exited."""

    def __init__(self, model: Model) -> None:
        self.path = ""  # empty: the agent takes no result
        self._model = model
        self._saved: list[int] | None = None  # checksums of what the agent has; None: unknown
        self._submitted: list[int] | None = None

    def record(self) -> None:
        """Note that the agent has saved the current tensors."""
        if self.path:
            with suppress(AttributeError, RuntimeError):  # submit reports it
                self._saved = self._submitted = checksums(self._model)

    def submit(self) -> bool:
        """Write the tensors that differ from the agent's, and report whether there are any."""
        if not self.path:
            return False
        try:
            if self._saved is not None and self._converted():
                return False
            now = checksums(self._model)
            changed = [i for i in range(len(now)) if self._saved is None or now[i] != self._saved[i]]
            if now != self._submitted:
                self._write(changed)
                self._submitted = now
        except (AttributeError, RuntimeError, OSError) as error:  # a layer was removed, or the disk is full
            log.warning(
                "the checkpoint lacks the changes after the last step (%s): save the model in the script", error
            )
            return False
        return bool(changed)

    def _converted(self) -> bool:
        """Report a call such as model.half(), which must not cost the checkpoint its precision."""
        types = (str(self._model.read(i).dtype).rpartition(".")[2] for i in range(len(self._model.tensors)))
        return any(now != DTYPE_NAMES[t.dtype] for now, t in zip(types, self._model.tensors))

    def _write(self, indexes: list[int]) -> None:
        indexes = sorted(indexes, key=lambda i: -width(self._model.tensors[i].dtype))
        with open(self.path + ".part", "wb") as file:
            file.write(header((t.name, t.shape, t.dtype) for t in (self._model.tensors[i] for i in indexes)))
            for i in indexes:
                file.writelines(_chunks(self._model, i))
        os.replace(file.name, self.path)


def checksums(model: Model) -> list[int]:
    """Return the CRC of each tensor."""
    sums = [0] * len(model.tensors)
    for i in range(len(sums)):
        for chunk in _chunks(model, i):
            sums[i] = zlib.crc32(chunk, sums[i])
    return sums


def _chunks(model: Model, i: int) -> Iterator[bytearray]:
    size = math.prod(model.tensors[i].shape)
    for start in range(0, size, CHUNK):
        span = Span(i, start, min(size, start + CHUNK))
        chunk = bytearray((span.stop - start) * width(model.tensors[i].dtype))
        model.read_span(span, chunk)
        yield chunk
