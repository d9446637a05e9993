"""The numbers that a script logs by name for each micro-batch, such as an accuracy."""

from __future__ import annotations

import zlib
from typing import Any

from .batch import Batch, Piece

MAX_NAMES = 24


class Figures:
    """Turns the figures of this peer's pieces into tallies, and the sums of those into the figures of the batch.

    Names do not travel. The tallies have a hash of them, and their sums count only if all tasks had the same.
    """

    def __init__(self) -> None:
        self._common: set[str] | None = None  # the names that all pieces so far have had
        self._names: list[str] = []  # those of them in the latest tallies, which may be of an earlier step
        self._length = 0
        self._task: list[tuple[Piece, dict[str, Any]]] = []
        self._own: dict[str, list[Any]] = {}

    def begin(self, batch: Batch) -> None:
        """Begin a step."""
        self._length = batch.length
        self._task = []
        self._own = {}

    def add(self, piece: Piece, values: dict[str, Any]) -> None:
        """Record the figures of a piece. Each is a number, or a tensor of one."""
        self._task.append((piece, values))
        self._common = values.keys() & (values.keys() if self._common is None else self._common)
        for name, value in values.items():
            self._own.setdefault(name, []).append(value)

    def tally(self) -> list[float]:
        """End a task. Return 1, the hash, and two sums for its parts and for each name: of all, and of the last."""
        task, self._task = self._task, []
        if not task:
            return []
        self._names = sorted(self._common or ())[:MAX_NAMES]
        tallies = [1.0, self._hash()]
        for name in None, *self._names:
            terms = [len(piece.parts) * (1.0 if name is None else float(values[name])) for piece, values in task]
            of_last = (term for term, (piece, _) in zip(terms, task) if piece.number == self._length - 1)
            tallies += sum(terms), sum(of_last)
        return tallies

    def end(self, sums: list[float]) -> dict[str, list[Any]]:
        """Return values for the micro-batches that have one machine's mean and last value, or else this peer's own."""
        if not sums:
            return self._own
        tasks, hashes, parts, last_parts, *totals = sums
        if hashes != tasks * self._hash() or not last_parts:
            return self._own
        figures = dict(self._own)
        for name, total, last in zip(self._names, totals[::2], totals[1::2]):
            earlier = [(total - last) / (parts - last_parts)] if parts > last_parts else []
            figures[name] = [*earlier * (self._length - 1), last / last_parts]
        return figures

    def _hash(self) -> int:
        """Return so few bits that their sum is exact in float32."""
        return zlib.crc32(repr(self._names).encode()) & 0xFFFF


def is_figure(value: Any) -> bool:
    """Report whether a value is a number, or a tensor of one."""
    return isinstance(value, (int, float)) or getattr(value, "shape", None) in ((), (1,))
