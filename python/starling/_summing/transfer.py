"""Passes a replica's state between its ranks and the agent, a piece of a tensor at a time.

Rank 0 collects another peer's state on the host, and changes no tensor until its agent has checked all of it. A donor
or an agent that ends meanwhile therefore leaves the replica as it was.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import Any

from .._devices.shards import gathered, is_sharded
from .._hooks import loading
from . import portable
from .channel import Channel
from .instruction import Parcel
from .intake import Intake
from .portable import OfRank
from .replica import Replica
from .wires import Wires


def give(replica: Replica, channel: Channel) -> None:
    """Send the state to the agent, if that is still there. This is a collective."""
    state, wires = replica.state(), channel.wires
    if wires.rank:
        for tensor in portable.describe(state)[1]:
            _contribute(wires, tensor)
        return
    stream = portable.encode(state, partial(_collect, wires))
    channel.tell("give", stream)
    stream.drain()  # the other ranks do not know that the agent is gone


def _collect(wires: Wires, tensor: Any) -> Iterable[Any]:
    """Return the bytes of a tensor at rank 0."""
    if isinstance(tensor, OfRank):
        return wires.receive(tensor.rank, portable.size_of(tensor)) if tensor.rank else portable.bytes_of(tensor.values)
    return portable.bytes_of(_whole(wires, tensor) if is_sharded(tensor) else tensor)


def _contribute(wires: Wires, tensor: Any) -> None:
    """Do the part of another rank in _collect."""
    if isinstance(tensor, OfRank) and tensor.rank == wires.rank:
        wires.send(portable.bytes_of(tensor.values))
    elif is_sharded(tensor):
        _whole(wires, tensor)


def _whole(wires: Wires, tensor: Any) -> Any:
    wires.await_first(lambda: None)  # rank 0 may still be writing the last tensor to the agent
    return gathered(tensor)


def take(replica: Replica, parcel: Parcel, wires: Wires) -> None:
    """Load a state, as Replica.load describes. This is a collective."""
    with loading.deferring_signals(), wires.reading(parcel.data) as read:
        replica.load(portable.decode(read, parcel.size), Intake(read))
