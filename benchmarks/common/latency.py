"""Delays TCP connections, which needs neither privileges nor the kernel's netem."""

from __future__ import annotations

import socket
import socketserver
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from queue import SimpleQueue


def _carry(source: socket.socket, target: socket.socket, seconds: float) -> None:
    """Copy one direction of a connection until it ends."""
    chunks: SimpleQueue[tuple[float, bytes]] = SimpleQueue()

    def receive() -> None:
        with suppress(OSError):
            while data := source.recv(1 << 18):
                chunks.put((time.monotonic() + seconds, data))
        chunks.put((0, b""))

    threading.Thread(target=receive, daemon=True).start()
    with suppress(OSError):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for due, data in iter(chunks.get, (0, b"")):
            time.sleep(max(due - time.monotonic(), 0))
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)


@contextmanager
def proxy(at: str, target: tuple[str, int], seconds: float) -> Iterator[int]:
    """Yield a port at an address that leads to another, with a delay in each direction."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with suppress(OSError), socket.create_connection(target) as inner:
                threading.Thread(target=_carry, args=(self.request, inner, seconds), daemon=True).start()
                _carry(inner, self.request, seconds)

    with socketserver.ThreadingTCPServer((at, 0), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()
