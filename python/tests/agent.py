"""An agent for tests, which says what a test wants."""

from __future__ import annotations

import os
import pathlib
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import numpy as np
from starling import __version__
from starling.link import Link

WORDS = {"F32": np.float32, "F64": np.float64, "I64": np.int64}


class Agent:
    """The agent's side of one connection."""

    def __init__(self, connection: socket.socket, folder: pathlib.Path) -> None:
        self.link, self._folder = Link(connection), folder
        self.tensors: list[dict[str, Any]] = []

    def expect(self, kind: str) -> tuple[dict[str, Any], bytes]:
        """Read a message of some kind."""
        body, blob = self.link.read()
        assert body["kind"] == kind, body
        return body, blob

    def welcome(self, **fields: Any) -> dict[str, Any]:
        """Attach a trainer, up to its first step."""
        attach, _ = self.expect("attach")
        self.tensors, offsets, size = attach["tensors"], [], 0
        for t in self.tensors:
            offsets.append(size)
            size += -(-int(np.prod(t["shape"])) * np.dtype(WORDS[t["dtype"]]).itemsize // 64) * 64
        self.memory: Any = np.zeros(size, np.uint8)
        if attach["parameters"] != "sent":
            path = self._folder / "memory"
            path.unlink(missing_ok=True)  # the parameters may still live in that of an earlier connection
            self.memory.tofile(path)
            self.memory = np.memmap(path, np.uint8, "r+")
            fields["path"] = str(path)
        fields = {"run": "digits", "peer": "p", "name": "lab-pc", "seed": 7, "release": __version__, **fields}
        self.offsets = offsets
        self.link.send("welcome", bytes=size, offsets=offsets, **fields)
        return attach

    def tensor(self, name: str) -> Any:
        """Return the memory of a tensor."""
        i = next(i for i, t in enumerate(self.tensors) if t["name"] == name)
        dtype, shape = WORDS[self.tensors[i]["dtype"]], self.tensors[i]["shape"]
        return np.frombuffer(self.memory, dtype, int(np.prod(shape)), self.offsets[i]).reshape(shape)

    def turn(self, kind: str = "go", step: int = 0, **fields: Any) -> dict[str, Any]:
        """Take a step message and give the turn back."""
        body, _ = self.expect("step")
        self.go(kind, step, **fields)
        return body

    def go(self, kind: str = "go", step: int = 0, round: int = 0, **fields: Any) -> None:
        """Give the turn back."""
        self.link.send(kind, step=step, round=round, **fields)


@contextmanager
def agent(folder: pathlib.Path, *talks: Callable[[Agent], None]) -> Iterator[str]:
    """Listen at a socket, whose path is given. Every talk holds one connection; its errors are raised here."""
    path, errors = str(folder / "s"), []
    listener = socket.socket(socket.AF_UNIX)
    listener.settimeout(60)
    listener.bind(path)
    listener.listen()

    def serve() -> None:
        try:
            for talk in talks:
                connection, _ = listener.accept()
                connection.settimeout(60)
                side = Agent(connection, folder)
                try:
                    talk(side)
                finally:
                    side.link.close()
        except BaseException as error:  # noqa: BLE001 (it is raised below)
            errors.append(error)
        finally:
            listener.close()
            os.unlink(path)

    thread = threading.Thread(target=serve)
    thread.start()
    try:
        yield path
    finally:
        thread.join()
        if errors:
            raise errors[0]
