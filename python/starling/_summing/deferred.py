"""Draws a loader's indexes without reading their samples, so that a peer decodes and augments only its own."""

from __future__ import annotations

from collections.abc import Sequence
from copy import copy
from typing import Any, NamedTuple

from .._hooks import samplers
from .._session.generators import Generators, seed_host


class Deferred(NamedTuple):
    """A micro-batch that has not been read. Its augmentation does not depend on which others a peer reads."""

    iterator: Any
    indexes: Any
    generators: Generators
    seed: str

    def has_rows(self, size: int) -> bool:
        """Report whether it has that many rows, and any of them can be read without the others."""
        return samplers.stacks(self.iterator) and isinstance(self.indexes, list) and len(self.indexes) == size

    def select(self, rows: Sequence[int]) -> Deferred:
        """Return some of its rows."""
        return self._replace(indexes=[self.indexes[row] for row in rows], seed=f"{self.seed} {rows[0]}")

    def read(self) -> Any:
        """Return what the loader would yield."""
        with self.generators.lending():
            seed_host(self.seed)
            return samplers.read_at(self.iterator, self.indexes)


def defer(iterator: Any, generators: Generators, seed: str) -> Any:
    """Return the items of a new iterator as Deferred, if it reads by index in this process. Workers read ahead."""
    drawn = samplers.detach_indexes(iterator)
    if drawn is None:
        return iterator
    copies = map(copy, drawn)  # a sampler may refill one list
    return (Deferred(iterator, indexes, generators, f"{seed} {i}") for i, indexes in enumerate(copies))


def resolve(item: Any) -> Any:
    """Read an item of defer, unless that has been done."""
    return item.read() if isinstance(item, Deferred) else item
