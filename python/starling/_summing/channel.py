"""The connection on which a script submits gradients, as docs/reference/TRAINER.md describes it."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from ..link import Link

GONE = {"action": "whole"}


class Channel:
    """Connects on demand. While the agent is gone, every answer is to take whole batches."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._link: Link | None = None
        self.copies = 0  # see take_copies

    def ask(self, kind: str, blob: Any, vector: Any, **fields: Any) -> dict[str, Any]:
        """Send a message, and return the instruction. A sum is written to vector, and a state is in its field state."""
        try:
            link = self._connect()
            link.send(kind, blob, **fields)
            answer, size = link.read_head()
            if answer["action"] == "apply":
                with self.copying():
                    link.read_into(vector[:size])
                answer["bytes"] = size
            else:
                answer["state"] = bytearray(size)
                link.read_into(answer["state"])
        except OSError:
            self.close()
            return GONE
        except BaseException:  # after an interrupt, the next message would be read from its middle
            self.close()
            raise
        return answer

    def tell(self, kind: str, blob: Any, **fields: Any) -> None:
        """Send a message that has no answer."""
        if self._link is not None:
            with suppress(OSError):  # the next question will notice
                self._link.send(kind, blob, **fields)

    @contextmanager
    def copying(self) -> Iterator[None]:
        """Count some time as a part of the exchange."""
        began = time.perf_counter_ns()
        yield
        self.copies += time.perf_counter_ns() - began

    def take_copies(self) -> int:
        """Return the nanoseconds of copying since the last call."""
        copies, self.copies = self.copies, 0
        return copies

    def close(self) -> None:
        """Take this peer out of the coming sums."""
        link, self._link = self._link, None
        if link is not None:
            link.close()

    def _connect(self) -> Link:
        if self._link is None:
            self._link = Link.connect(self._address, None)  # the agent bounds the wait for other peers
            self._link.send("sums", pid=os.getpid())
        return self._link
