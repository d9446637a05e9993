"""Connections between rank 0 and the other ranks of a process group.

They outlive destroy_process_group, cannot interleave with the script's collectives, and report a dead rank at once.
"""

from __future__ import annotations

import ipaddress
import os
import pickle
import secrets
import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

import torch.distributed

from .. import plain
from .._agent.stream import CHUNK, Stream

distributed: Any = torch.distributed
CONNECT_TIMEOUT, HANDSHAKE_TIMEOUT = 60.0, 10.0  # seconds
TOKEN = 16  # bytes
PATIENCE = -1.0  # as a timeout: that of the channel


class RankLost(RuntimeError):
    """Another rank has failed or ended. It is not an OSError, which would mean that the agent is gone."""


class Channel:
    """Carries values and raw bytes to and from one rank."""

    def __init__(self, connection: socket.socket, rank: int) -> None:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        self._socket, self.rank = connection, rank
        self.patience: float = CONNECT_TIMEOUT  # seconds for which the other rank may neither send nor take a byte
        self.silent = False  # it has exceeded a timeout
        self._loss = f"rank {rank} of this peer has ended: see its output for the cause"
        if hasattr(os, "register_at_fork"):  # Windows has no fork
            os.register_at_fork(after_in_child=connection.close)  # a DataLoader worker must not keep it open

    def send(self, *values: Any) -> None:
        """Send numbers, strings, containers and arrays."""
        body = pickle.dumps(values)
        self.write(len(body).to_bytes(8, "little") + body)

    def receive(self, timeout: float | None = PATIENCE) -> Any:
        """Return the values of one send, which must begin within timeout. None is for threads that nothing awaits."""
        return plain.loads(self.read(int.from_bytes(self.read(8, timeout), "little")))

    def write(self, data: Any) -> None:
        """Send a buffer of bytes or a Stream."""
        with self._guard(self.patience):
            for chunk in Stream.of(data):
                self._socket.sendall(chunk)

    def read(self, size: int, timeout: float | None = PATIENCE) -> Any:
        """Return exactly size bytes, in a writable buffer."""
        data = bytearray(size)
        left = memoryview(data)
        with self._guard(self.patience if timeout == PATIENCE else timeout):
            while left:
                count = self._socket.recv_into(left)
                if count == 0:
                    raise ConnectionResetError
                left = left[count:]
        return data

    def stream(self, size: int) -> Stream:
        """Return the next size bytes, which must be consumed before anything else is read."""
        return Stream(size, (self.read(min(CHUNK, size - at)) for at in range(0, size, CHUNK)))

    def close(self) -> None:
        """End the connection, and wake a thread that reads from it."""
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
        self._socket.close()

    @contextmanager
    def _guard(self, timeout: float | None) -> Iterator[None]:
        try:
            self._socket.settimeout(timeout)
            yield
        except BaseException as error:
            self.close()  # a message is incomplete
            if isinstance(error, socket.timeout):
                self.silent, self._loss = True, silence(self.rank, timeout or 0)
            if isinstance(error, OSError):
                raise RankLost(self._loss) from None
            raise


def silence(rank: int, seconds: float) -> str:
    """Return the message for a rank that does not answer."""
    return (
        f"rank {rank} of this peer has not answered for {seconds:.0f} s: check whether its process is stopped or stuck"
    )


def gather(value: Any) -> list[Any]:
    """Return the value of each rank. This is a collective of the default process group."""
    values = [None] * distributed.get_world_size()
    with _attendance():
        distributed.all_gather_object(values, value)
    return values


@contextmanager
def _attendance() -> Iterator[None]:
    """Name a rank that is missing from a collective. The timeout of the process group bounds the wait."""
    rank, ranks, number = distributed.get_rank(), distributed.get_world_size(), 0
    with suppress(AttributeError, RuntimeError):
        store = distributed.distributed_c10d._get_default_store()
        number = store.add(f"starling {rank}", 1)
    try:
        yield
    except RuntimeError as error:
        missing = []
        with suppress(RuntimeError):  # the store may have ended with rank 0
            missing = [other for other in range(ranks) if number and store.add(f"starling {other}", 0) < number]
        if missing:
            raise RankLost(f"rank {missing[0]} has not joined the run: call starling at all ranks ({error})") from None
        raise


def connect() -> list[Channel]:
    """Return a channel to each other rank at rank 0, and one to rank 0 elsewhere. This is a collective."""
    rank, hosts = distributed.get_rank(), gather(socket.gethostname())
    host = "127.0.0.1" if len(set(hosts)) == 1 else os.environ.get("MASTER_ADDR", hosts[0])
    try:
        if rank == 0:
            return _accept(host, len(hosts))
        port, tokens = gather(None)[0]
        channel = Channel(socket.create_connection((host, port), CONNECT_TIMEOUT), 0)
        channel.write(tokens[rank])
        return [channel]
    except OSError as error:
        raise RankLost(
            f"the ranks cannot connect to rank 0 at {host} ({error}): on several machines, give each its own host "
            "name and set MASTER_ADDR to the address of rank 0"
        ) from error


def _accept(host: str, ranks: int) -> list[Channel]:
    tokens = {rank: secrets.token_bytes(TOKEN) for rank in range(1, ranks)}
    channels = []
    with _listen(host) as listener:
        listener.settimeout(CONNECT_TIMEOUT)
        gather((listener.getsockname()[1], tokens))
        waiting = {token: rank for rank, token in tokens.items()}
        while waiting:
            try:
                connection, _ = listener.accept()
            except socket.timeout:
                raise OSError(f"rank {min(waiting.values())} has not connected in {CONNECT_TIMEOUT:.0f} s") from None
            connection.settimeout(HANDSHAKE_TIMEOUT)
            try:
                channels.append(Channel(connection, waiting.pop(connection.recv(TOKEN))))
            except (OSError, KeyError):
                connection.close()
    return sorted(channels, key=lambda channel: channel.rank)


def _listen(host: str) -> socket.socket:
    try:
        ipv6, dual = ipaddress.ip_address(host).version == 6, False
    except ValueError:  # a machine often resolves its own name to loopback
        host = ""
        ipv6 = dual = socket.has_dualstack_ipv6()
    return socket.create_server((host, 0), family=socket.AF_INET6 if ipv6 else socket.AF_INET, dualstack_ipv6=dual)
