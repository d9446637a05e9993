"""Keeps the order of the samples equal at all peers, whose other random numbers differ."""

from __future__ import annotations

import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from .._clock.overhead import overhead
from .._hooks.fetching import Draw
from .._session.generators import global_states, set_global_states
from .._summing import signature
from .._summing.fingerprint import Fields
from .passes import Start


class Order:
    """The random numbers of all loaders of a script. The order is the script's own if nothing else draws any."""

    def __init__(self) -> None:
        self._states: list[Any] | None = None  # None: the loaders use the global generators
        self._is_drawing = False
        self.is_repeatable = False  # a peer may leave out the samples of the others
        self.fields = Fields()  # of the batches
        self._signature: list[float] = []
        self._batches = 0  # that the script has trained on, or read ahead
        self._latest: list[float] = []  # describes the last of them

    def begin(self, start: Start) -> None:
        """Continue from the first batch of the training."""
        self._states = start.states
        with self.drawing():
            described = signature.of_loader(start.loader, start.indexes[: signature.SAMPLES])
        self._signature, self.is_repeatable, self.fields = described
        self._states = start.states

    @contextmanager
    def drawing(self) -> Iterator[None]:
        """Give the global generators the common states."""
        if self._states is None or self._is_drawing:
            yield
            return
        with overhead:
            own = global_states()
            set_global_states(self._states)
        self._is_drawing = True
        try:
            yield
        finally:
            self._is_drawing = False
            with overhead:
                self._states = global_states()
                set_global_states(own)

    def note(self, draw: Draw) -> None:
        """Take note of a batch for training."""
        self._batches += 1
        is_stream = draw.indexes is None
        self._latest = signature.of_samples(draw.read([0])) if is_stream else signature.of_indexes(draw.indexes)

    def describe(self) -> tuple[int, list[float]]:
        """Return a number for the latest batch, and a description that peers with the same number must share."""
        return zlib.crc32(f"batch {self._batches}".encode()), self._signature + self._latest
