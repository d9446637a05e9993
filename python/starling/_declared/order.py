"""Keeps the order of the samples equal at all peers, whose other random numbers differ."""

from __future__ import annotations

import zlib
from contextlib import AbstractContextManager, nullcontext

from .._hooks.fetching import Draw
from .._summing import signature
from .._summing.fingerprint import Fields
from .._summing.order import Numbers
from .passes import Start


class Order:
    """The random numbers of all loaders of a script. The order is the script's own if nothing else draws any."""

    def __init__(self) -> None:
        self._numbers: Numbers | None = None  # None: the loaders use the global generators
        self.is_repeatable = False  # a peer may leave out the samples of the others
        self.fields = Fields()  # of the batches
        self._signature: list[float] = []
        self._batches = 0  # that the script has trained on, or read ahead
        self._latest: list[float] = []  # describes the last of them

    def begin(self, start: Start) -> None:
        """Continue from the first batch of the training."""
        self._numbers = Numbers(start.states)
        with self.drawing():
            described = signature.of_loader(start.loader, start.indexes[: signature.SAMPLES])
        self._signature, self.is_repeatable, self.fields = described
        self._numbers = Numbers(start.states)

    def drawing(self) -> AbstractContextManager[None]:
        """Give the global generators the common states."""
        return self._numbers.drawing() if self._numbers else nullcontext()

    def note(self, draw: Draw) -> None:
        """Take note of a batch for training."""
        self._batches += 1
        is_stream = draw.indexes is None
        self._latest = signature.of_samples(draw.read([0])) if is_stream else signature.of_indexes(draw.indexes)

    def describe(self) -> tuple[int, list[float]]:
        """Return a number for the latest batch, and a description that peers with the same number must share."""
        return zlib.crc32(f"batch {self._batches}".encode()), self._signature + self._latest
