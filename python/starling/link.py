"""Messages between a training loop and the agent beside it, as docs/reference/TRAINER.md describes them."""

from __future__ import annotations

import io
import json
import select
import socket
import struct
from collections.abc import Callable
from typing import Any

from ._agent.stream import CHUNK, Stream

VERSION = 1
MAX_BODY = 4 << 20
MAX_BLOB = 4 << 30
_LENGTHS = struct.Struct("<IQ")


class Refused(RuntimeError):
    """The agent has ended the connection for a reason that its text explains."""

    def __init__(self, code: str, text: str) -> None:
        super().__init__(text)
        self.code = code


class _ShortReads(socket.SocketIO):
    """Reads at most a chunk in one call. macOS refuses a read of 2 GiB."""

    def readinto(self, buffer: Any) -> int | None:
        return super().readinto(memoryview(buffer)[:CHUNK])


class Link:
    """A connection that carries messages. An OSError says that the other side is gone."""

    def __init__(self, connection: socket.socket) -> None:
        self._socket = connection
        self._in = io.BufferedReader(_ShortReads(connection, "rb"))

    @classmethod
    def connect(cls, path: str, silence: float | None) -> Link:
        """Reach the agent at path; after silence seconds without a word it counts as gone."""
        if not hasattr(socket, "AF_UNIX"):
            raise Refused("system", "Python has no unix sockets here: on Windows, run agent and script in WSL")
        connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        connection.settimeout(silence)
        try:
            connection.connect(path)
        except OSError:
            connection.close()
            raise
        return cls(connection)

    def send(self, kind: str, blob: Any = b"", **fields: Any) -> None:
        """Send a message; blob is any buffer of bytes, or a Stream."""
        body = json.dumps({"kind": kind, **fields}, allow_nan=False).encode()
        self._socket.sendall(_LENGTHS.pack(len(body), len(blob)) + body)
        if len(blob):
            for chunk in Stream.of(blob):  # the timeout applies to each
                self._socket.sendall(chunk)

    def read(
        self, limit: int = MAX_BLOB, restore: Callable[[Stream], None] | None = None
    ) -> tuple[dict[str, Any], bytes]:
        """Return the next message and its blob. An error that the agent tells is raised.

        If restore is given, it receives the blob of a restore message instead, whatever its size.
        """
        body, size = self.read_head()
        if restore is not None and body.get("kind") == "restore":
            stream = Stream(size, (self._take(min(CHUNK, size - at)) for at in range(0, size, CHUNK)))
            restore(stream)
            stream.drain()
            return body, b""
        if size > limit:
            raise Refused("message", f"a message with {size} bytes after it: blob too long")
        blob = self._take(size)
        if body.get("kind") == "error":
            raise Refused(str(body.get("code")), str(body.get("text")))
        return body, blob

    def read_head(self) -> tuple[dict[str, Any], int]:
        """Return the next message and the size of its blob, which the caller must read."""
        length, size = _LENGTHS.unpack(self._take(_LENGTHS.size))
        if length > MAX_BODY:
            raise Refused("message", f"a message of {length} bytes: body too long")
        try:
            body = json.loads(self._take(length))
        except ValueError as error:
            raise Refused("message", f"a message that does not parse: {error}") from error
        if not isinstance(body, dict):
            raise Refused("message", f"a message that does not parse: {body!r} is no object")
        return body, size

    def read_into(self, buffer: Any) -> None:
        """Fill a buffer of bytes from a blob."""
        if self._in.readinto(buffer) < len(buffer):
            raise ConnectionResetError("the agent is gone: a message is cut short")

    def hung_up(self) -> bool:
        """Report whether either side has closed the connection."""
        if self._socket.fileno() < 0:
            return True
        poll = select.poll()
        poll.register(self._socket, select.POLLHUP)
        return bool(poll.poll(0))

    def close(self) -> None:
        """End the connection."""
        self._in.close()
        self._socket.close()

    def _take(self, size: int) -> bytes:
        data = self._in.read(size)
        if len(data) < size:
            raise ConnectionResetError("the agent is gone: a message is cut short")
        return data
