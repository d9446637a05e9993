"""The connection on which a script submits gradients, as docs/reference/TRAINER.md describes it."""

from __future__ import annotations

import mmap
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

import numpy as np
import torch

from .._clock.overhead import overhead
from ..link import Link
from . import codes
from .instruction import WHOLE, Action, Instruction, Parcel
from .vector import Vector
from .wires import Wires


class Channel:
    """Connects on demand. While the agent is gone, every answer is to take whole batches.

    Vectors pass through a few slots of shared memory, a bucket at a time. If the agent offers none, there is one
    private slot, whose bytes go through the socket.
    """

    def __init__(self, address: str, vector: Vector) -> None:
        self.vector = vector
        self.wires = Wires()
        self._address = address
        self._link: Link | None = None
        self._slot_bytes = 4 * vector.gradients.limit
        self._memory: Any = None  # the slots, in int8
        self.is_shared = False  # the agent has mapped them too
        self._slot = 0  # where the current one begins
        self._filled = 0  # its bytes
        self._lent = 0  # slots that the agent has yet to free
        self._unread: Instruction | None = None  # whose sum follows on the connection
        self._state: Any = None  # the bytes of another peer's, while they arrive

    @property
    def is_open(self) -> bool:
        """Whether an agent takes this process's vectors."""
        return self._link is not None

    @property
    def is_plain(self) -> bool:
        """Whether all values pass in float32. On a CPU, the agent's kernels code them faster than PyTorch's."""
        return self.is_shared and self.vector.is_on_host

    def begin(self, **fields: Any) -> Instruction:
        """Announce a step."""
        if self._unread is not None:  # the script has caught an error in the last step
            self.close()
        with self._guard():
            if self._link is None:
                fields.update(memory=self._connect(), pieces=True)
            return self._ask("begin", b"", fields)
        return WHOLE

    def submit(self, **fields: Any) -> Instruction:
        """Send the end of a task's vector. The vector may get the first parts of a sum, whatever the answer is."""
        with self._guard():
            return self._ask("submit", self._take_slot(fields), fields)
        return WHOLE

    def receive(self) -> bool:
        """Give the vector the sum of the last instruction. Report whether the agent has lived to send all of it."""
        with self._guard():
            self._receive()
            return True
        return False

    def room(self, size: int) -> Any:
        """Return the memory for the next bytes of a task's vector, which must fit in a slot."""
        if self._filled + size > self._slot_bytes:
            self.flush()
        with self._guard():
            while self._link is not None and self._lent * self._slot_bytes >= len(self._memory):
                self._read()
        first = self._slot + self._filled
        self._filled += size
        return self._memory[first : first + size]

    def flush(self) -> None:
        """Send the bytes that room has returned, which are not the last of their vector."""
        if self._filled:
            fields: dict[str, Any] = {}
            self.tell("part", self._take_slot(fields), **fields)
            self._lent += self.is_shared

    def withdraw(self) -> None:
        """Begin the task's vector anew."""
        self._filled = 0
        self.tell("part", b"", again=True)

    def tell(self, kind: str, blob: Any = b"", **fields: Any) -> None:
        """Send a message that has no answer."""
        with self._guard():
            self._connection().send(kind, blob, **fields)

    def close(self) -> None:
        """Take this peer out of the coming sums."""
        link, self._link = self._link, None
        self._unread = self._state = None
        if link is not None:
            link.close()

    @contextmanager
    def _guard(self) -> Iterator[None]:
        """Close the connection after any error, and suppress one that says that the agent is gone."""
        try:
            yield
        except OSError:
            self.close()
        except BaseException:  # after an interrupt, the next message would be read from its middle
            self.close()
            raise

    def _connection(self) -> Link:
        if self._link is None:
            raise ConnectionResetError("the agent is gone")
        return self._link

    def _connect(self) -> dict[str, Any]:
        """Return the request for shared memory, which an agent may ignore."""
        self._link = Link.connect(self._address, None)  # the agent bounds the wait for other peers
        self._link.send("sums", pid=os.getpid())
        self._memory = torch.empty(self._slot_bytes, dtype=torch.int8, device="cpu")
        self.is_shared = False
        self._slot = self._filled = self._lent = 0
        return {"values": self.vector.gradients.limit, "plain": self.vector.is_on_host}

    def _map(self, path: str, size: int) -> None:
        with suppress(OSError), open(path, "r+b") as file:  # containers may have no common file system
            self._memory = torch.frombuffer(mmap.mmap(file.fileno(), size), dtype=torch.int8)
            self.is_shared = True
        self._connection().send("mapped", mapped=self.is_shared)

    def _take_slot(self, fields: dict[str, Any]) -> Any:
        """Return the blob of a message about the current slot, or add its place to the message's fields."""
        first, size = self._slot, self._filled
        self._filled = 0
        if not self.is_shared:
            return self._bytes(size)
        self._slot = (first + self._slot_bytes) % len(self._memory)
        fields["shared"] = {"offset": first, "bytes": size}
        if self.is_plain and self.vector.factor != 1:
            fields["scale"] = self.vector.factor
        return b""

    def _bytes(self, size: int) -> Any:
        return memoryview(self._memory[:size].numpy()).cast("B")

    def _ask(self, kind: str, blob: Any, fields: dict[str, Any]) -> Instruction:
        self._filled = 0
        self._connection().send(kind, blob, **fields)
        while (answer := self._read()) is None:
            pass
        return answer

    def _read(self) -> Instruction | None:
        """Handle the agent's next message, and return it if it is an instruction."""
        link = self._connection()
        body, size = link.read_head()
        if body["action"] == "free":
            self._lent -= 1
        elif body["action"] == "map":
            self._map(body["path"], body["bytes"])
        elif body["action"] == "sum":
            self._take_part(link, body)
        elif body["action"] == "state":
            self._take_state(link, body, size)
        elif body["action"] == Action.LOAD.value:
            self._take_state(link, body, size)
            state, self._state = self._state, None
            return Instruction.parse(body, Parcel(len(state), state))
        else:
            answer = Instruction.parse(body)
            if answer.action is Action.APPLY:
                self._unread = answer
            if answer.action is not Action.TRAIN:  # the transfer has been given up
                self._state = None
            return answer
        return None

    def _take_state(self, link: Link, body: dict[str, Any], size: int) -> None:
        if not (offset := body.get("offset", 0)):
            self._state = np.empty(body.get("size", size), np.uint8)  # it takes memory only as it is filled
        link.read_into(self._state[offset : offset + size])

    def _take_part(self, link: Link, body: dict[str, Any]) -> None:
        first, size = body["shared"]["offset"], body["shared"]["bytes"]
        bits = codes.EXACT if self.is_plain else body["bits"]
        self._deliver(body.get("first", 0), self._memory[first : first + size], bits)
        if body.get("last"):
            self._unread = None
        else:
            link.send("free")

    def _receive(self) -> None:
        link, answer = self._connection(), self._unread
        if answer is not None and not self.is_shared:
            for first, size in self.vector.pieces(answer.bits):
                link.read_into(self._bytes(size))
                self._deliver(first, self._memory[:size], answer.bits)
            self._unread = None
        while self._unread is not None:
            self._read()

    def _deliver(self, first: int, data: Any, bits: int) -> None:
        with overhead.copying():
            self.vector.take(first, data, bits)
