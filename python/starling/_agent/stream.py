"""Byte streams of known length that are never in memory as a whole."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator
from typing import Any

CHUNK = 1 << 20  # bytes


class Stream:
    """Chunks of bytes that can be consumed once, by iterating or by reading. len is the number of bytes left."""

    def __init__(self, size: int, chunks: Iterable[Any]) -> None:
        self._left, self._chunks = size, iter(chunks)
        self._chunk = memoryview(b"")

    @classmethod
    def of(cls, *parts: Any) -> Stream:
        """Concatenate byte buffers and streams without copying them."""
        chunks = (iter(part) if isinstance(part, Stream) else iter([part]) for part in parts)
        return cls(sum(map(len, parts)), itertools.chain.from_iterable(chunks))

    def __len__(self) -> int:
        return self._left

    def __iter__(self) -> Iterator[memoryview]:
        return self._take(self._left)

    def read(self, size: int) -> bytes:
        """Return exactly size bytes."""
        return b"".join(self._take(size))

    def part(self, size: int) -> Stream:
        """Return the next size bytes, which must be consumed before the rest."""
        return Stream(size, self._take(size))

    def fill(self, buffer: memoryview) -> None:
        """Overwrite a byte buffer with the next bytes."""
        for chunk in self._take(len(buffer)):
            buffer[: len(chunk)] = chunk
            buffer = buffer[len(chunk) :]

    def drain(self) -> None:
        """Discard the remaining bytes."""
        for _ in self:
            pass

    def _take(self, size: int) -> Iterator[memoryview]:
        if size > self._left:
            raise ValueError(f"truncated: {size} bytes are needed and {self._left} are left")
        while size > 0:
            if not self._chunk:
                self._chunk = memoryview(next(self._chunks))
            chunk = self._chunk[: min(size, CHUNK)]
            self._chunk = self._chunk[len(chunk) :]
            self._left -= len(chunk)
            size -= len(chunk)
            yield chunk
