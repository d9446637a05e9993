"""Lets the agent read a large model during a step, so that its turn only adds what the exchanges have determined.

The values may be from before or after the optimizer's update. Both peers of an exchange add the same difference, so
that does not move their mean.
"""

from __future__ import annotations

import logging
import os
import socket
import threading
from contextlib import closing, suppress
from typing import Any

from .._agent.access import Access
from .._agent.spans import spans_of
from ..link import Link

log = logging.getLogger("starling")


class Reader:
    """A second connection to the agent, and the thread that answers it. Without it, the agent reads in its turns."""

    def __init__(self, address: str, access: Access, slot: Any) -> None:
        self.access = access
        self.expected = False  # the last turn has read the model, so the agent may do so during this step
        self._process = os.getpid()
        self._socket = socket.socket(socket.AF_UNIX)
        self._socket.connect(address)
        self._thread = threading.Thread(target=self._serve, args=(slot,), name="starling-reader", daemon=True)
        self._thread.start()
        access.begin(self.close)

    def before_turn(self) -> None:
        """Let a device finish the step. The turn would wait for that anyway, but no exchange proceeds meanwhile."""
        if self.expected and self._thread.is_alive():
            self.access.finish_step()
        self.expected = False

    def close(self) -> None:
        """End the connection, and wait for the read in progress."""
        if os.getpid() == self._process:  # a fork shares the socket
            self._shut_down()
            self._thread.join()

    def _shut_down(self) -> None:
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)

    def _serve(self, slot: Any) -> None:
        self._socket.settimeout(None)
        with closing(Link(self._socket)) as link:
            try:
                link.send("reader", pid=self._process)
                while True:
                    self.access.read(spans_of(link.read(0)[0]), slot)
                    link.send("given")
            except OSError:
                pass  # either side has closed the connection
            except Exception as error:  # noqa: BLE001 (the script may have moved or freed a tensor)
                log.warning("the model cannot be read during a step, so averaging now takes longer: %s", error)
            finally:
                self._shut_down()
