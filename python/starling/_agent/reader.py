"""Lets the agent read a large model during a step, so that its turn only adds what the exchanges have determined.

The values may be from before or after the optimizer's update. Both peers of an exchange add the same difference, so
that does not move their mean.
"""

from __future__ import annotations

import logging
import os
import socket
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from typing import Any

from ..link import Link, Refused
from .spans import Span, pairs, spans_of

log = logging.getLogger("starling")


class Access:
    """Reads the tensors of a model during a step. This base class is for those on the host."""

    def __init__(self, tensor_of: Callable[[Span], Any], place_of: Callable[[Span, Any], Any]) -> None:
        """tensor_of returns the tensor of a span, and place_of its part of a slot."""
        self._tensor_of = tensor_of
        self._place_of = place_of

    def begin(self, stop: Callable[[], None]) -> None:
        """Prepare for reads. After a call of stop, none is in progress or follows."""

    def read(self, spans: Sequence[Span], slot: Any) -> None:
        """Copy spans to the slot. Only the reader's thread calls this."""
        for view, place in self._copies(spans, slot):
            place[...] = view

    def finish_step(self) -> None:
        """Wait for the work that the script has queued."""

    def add(self, spans: Sequence[Span], records: Any) -> None:
        """Answer an add message, given its part of the slot."""
        raise Refused("message", "the agent says 'add', but the model is on the host: upgrade this package")

    def _copies(self, spans: Sequence[Span], slot: Any) -> Iterator[tuple[Any, Any]]:
        for span in spans:
            yield from pairs(self._tensor_of(span), span, self._place_of(span, slot))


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
                log.warning("the model cannot be read during a step, so exchanges now take longer: %s", error)
            finally:
                self._shut_down()
