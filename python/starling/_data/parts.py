"""Divides a training set into parts that all peers agree on, and orders them so that the peers train different ones."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import numpy as np

MAX_PARTS = 1024


class Parts:
    """The parts of a set of numbered units. A unit is a sample, or a batch of an unshuffled loader."""

    def __init__(self, units: int, seed: int | None) -> None:
        """Without a seed, each part is a range of units."""
        self.count = min(units, MAX_PARTS)
        self._shuffled = seed is not None
        self._part_of = (np.arange(units) * self.count // units).astype(np.uint16)
        if seed is not None:
            np.random.RandomState(seed).shuffle(self._part_of)  # its numbers are the same in all versions of NumPy
        self._trained = np.zeros(units, bool)  # by this peer
        self._left = np.bincount(self._part_of)  # the other units of each part
        self._missing = np.ones(self.count, bool)  # no peer is known to have trained all of the part
        self.seen = 0  # units that this peer has trained

    @property
    def missing(self) -> str:
        """The missing parts in the format of the trainer protocol."""
        return np.packbits(self._missing, bitorder="little").tobytes().hex()

    def keep_missing(self, bits: str) -> None:
        """Record that other peers have trained all parts except some."""
        padded = np.frombuffer(bytes.fromhex(bits).ljust(MAX_PARTS // 8, b"\0"), np.uint8)
        self._missing &= np.unpackbits(padded, count=self.count, bitorder="little").view(bool)

    def mark(self, units: Any) -> None:
        """Record that this peer has trained some distinct units."""
        new = units[~self._trained[units]]
        self._trained[new] = True
        self.seen += len(new)
        self._left -= np.bincount(self._part_of[new], minlength=self.count)
        self._missing &= self._left > 0

    def order(self, units: Any, peer: int, peers: int, random: np.random.Generator) -> Iterator[Any]:
        """Yield the given units in groups, in the order in which one of some peers should train them.

        Each peer has a range of the parts. It takes the missing parts of its range, and then those that slower peers
        have left, in random order so that peers seldom choose the same. The rest follows range by range, which at equal
        speeds trains all units equally often.
        """
        distance = (np.arange(self.count) * peers // self.count - peer) % peers
        units = random.permutation(units) if self._shuffled else units
        parts = self._part_of[units]
        ends = np.bincount(parts, minlength=self.count).cumsum()
        groups = np.split(units[np.argsort(parts, kind="stable")], ends[:-1])
        taken = np.zeros(self.count, bool)
        for part in *np.flatnonzero(distance == 0), *random.permutation(np.flatnonzero(distance)):
            if self._missing[part]:
                taken[part] = True
                yield groups[part]
        rest = units[~taken[parts]]
        yield rest[np.argsort(distance[self._part_of[rest]], kind="stable")]
