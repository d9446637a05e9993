"""The connection on which a script submits gradients, as docs/reference/TRAINER.md describes it."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import Any

from ..link import Link

GONE = {"action": "whole"}


class Channel:
    """Connects on demand. While the agent is gone, every answer is to take whole batches."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._link: Link | None = None

    def ask(self, kind: str, blob: Any, vector: Any, **fields: Any) -> dict[str, Any]:
        """Send a message, and return the instruction. A sum is written to vector, and a state is in its field state."""
        try:
            link = self._connect()
            link.send(kind, blob, **fields)
            answer, size = link.read_head()
            if answer["action"] == "apply":
                link.read_into(vector)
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

    def give(self, state: Any) -> None:
        """Send the state for which an instruction has asked."""
        with suppress(OSError):  # the next step will notice
            self._connect().send("give", state)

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
