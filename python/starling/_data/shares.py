"""A peer's share of a dataset and its progress, in memory shared with DataLoader workers.

The training process writes the share. Each reader (a worker, or the training process if there is none) writes its own
position, so no lock is needed.
"""

from __future__ import annotations

import ctypes
import itertools
import logging
import sys
import weakref
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from multiprocessing.sharedctypes import RawArray, RawValue
from typing import Any

import numpy as np

from ..mesh import Data, Mesh
from ..sampler import DistributedSampler

log = logging.getLogger("starling")

MAX_READERS = 512
MAX_SHARDS = 1 << 16

_numbers = itertools.count()
_shares: weakref.WeakSet[Share] = weakref.WeakSet()


def _follow(mesh: Mesh) -> None:
    for share in list(_shares):
        share.follow(mesh)


Mesh.observers.append(_follow)


@contextmanager
def undivided(mesh: Mesh) -> Iterator[None]:
    """Give samplers and sharded datasets the length that they have at a lone peer."""
    shares = [share for share in _shares if isinstance(share, IndexShare) and not share._keeps_length]
    data, mesh.data = mesh.data, Data()
    for share in shares:
        share._keeps_length = True
    try:
        yield
    finally:
        mesh.data = data
        for share in shares:
            share._keeps_length = False


def _worker() -> Any:
    module = sys.modules.get("torch.utils.data")
    return module.get_worker_info() if module else None


def reader() -> tuple[int, int]:
    """Return the index of this reader and the number of readers."""
    worker = _worker()
    return (worker.id, worker.num_workers) if worker else (0, 1)


class Share:
    """Follows the mesh of this process, which may be opened later, and is saved in its checkpoints."""

    def __init__(self) -> None:
        self._name = f"shard {next(_numbers)}"
        self._mesh: Mesh | None = None
        self._data: Data | None = None
        self._positions = RawArray(ctypes.c_int64, MAX_READERS)
        _shares.add(self)
        if Mesh.current is not None and Mesh.current.peer:
            self.follow(Mesh.current)

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "_mesh": None}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        _shares.add(self)  # a spawned process may open a mesh

    def follow(self, mesh: Mesh) -> None:
        """Take over the assignment that the agent sent last."""
        if mesh is not self._mesh:
            self._mesh, self._data = mesh, None
            mesh.state.add(**{self._name: self})
        if mesh.data != self._data:
            self._data = mesh.data
            self._assign(mesh)

    def _assign(self, mesh: Mesh) -> None:
        raise NotImplementedError


class IndexShare(Share):
    """Maps the indexes that a sampler draws to this peer's samples.

    A sampler does not know what was read before a restart. For one pass after it, reads therefore ignore the index and
    take samples from a queue, least recently read first. Ranks never use the queue: they divide the data by index.
    """

    def __init__(self, size: int) -> None:
        self._size = size
        self._samples, self._queue, self._read_at = (RawArray(ctypes.c_uint32, size) for _ in range(3))
        self._count = RawValue(ctypes.c_int64, 0)  # of samples; 0: there is no assignment
        self._queued = RawValue(ctypes.c_int64, 0)  # reads that the queue serves
        self._clock = RawValue(ctypes.c_uint32, 0)
        self._keeps_length = self._restored = False
        self._reorders = True
        super().__init__()

    def __len__(self) -> int:
        return self._size if self._keeps_length else self._count.value or self._size

    def keep_length(self, reorder: bool, resume: bool) -> None:
        """Repeat the share to fill the dataset's length, from which a trainer has planned its steps.

        reorder permits the queue, and resume its use after a restart.
        """
        self._keeps_length, self._reorders = True, reorder
        self._restored &= resume
        if self._mesh is not None:
            self._assign(self._mesh)

    def sample(self, index: int) -> int:
        """Return the sample for an index and record the read."""
        count = self._count.value
        if count == 0:
            return index
        me, readers = reader()
        at = self._positions[me] * readers + me
        self._positions[me] += 1
        # The index may have been drawn for a larger share.
        sample: int = self._queue[at % count] if at < self._queued.value else self._samples[index % count]
        self._clock.value += 1  # an increment lost to another reader only causes a tie
        self._read_at[sample] = self._clock.value
        return sample

    def _assign(self, mesh: Mesh) -> None:
        if mesh.ranks > 1:  # torch's DistributedSampler stores the length
            self._keeps_length, self._reorders = True, False
        if self._count.value and sum(self._positions) >= self._count.value:
            self._restored = False
        samples = DistributedSampler(self._size)._share(mesh)
        count = len(samples)
        np.asarray(self._samples)[:count] = np.sort(samples)
        np.asarray(self._queue)[:count] = samples[np.argsort(np.asarray(self._read_at)[samples], kind="stable")]
        np.asarray(self._positions)[:] = 0
        self._count.value = count
        self._queued.value = 0
        if self._reorders and count < len(self):
            self._queued.value = sys.maxsize  # no sample repeats before all were read
        elif self._reorders and self._restored:
            self._queued.value = count

    def state_dict(self) -> dict[str, Any]:
        """Return when each sample was last read."""
        return {"read_at": np.array(self._read_at)} if self._clock.value else {}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Continue with the samples that were read least recently."""
        if not state:
            return
        if len(state["read_at"]) != self._size:
            raise ValueError(f"the dataset had {len(state['read_at'])} samples and now has {self._size}")
        np.asarray(self._read_at)[:] = state["read_at"]
        self._clock.value = int(state["read_at"].max())
        self._restored, self._data = True, None


class StreamShare(Share):
    """Selects this peer's samples of a stream by their position."""

    def __init__(self) -> None:
        self._owned = RawArray(ctypes.c_bool, MAX_SHARDS)
        self._owned[0] = True
        self._shards, self._readers, self._ranks = (RawValue(ctypes.c_int64, 1) for _ in range(3))
        self._steps = RawValue(ctypes.c_int64, 0)  # of the mesh
        self._skip = RawArray(ctypes.c_int64, MAX_READERS)  # restored positions
        self._began = RawArray(ctypes.c_int64, [sys.maxsize] * MAX_READERS)  # step at which the pass began
        self._ended = RawArray(ctypes.c_bool, MAX_READERS)
        super().__init__()

    def follow(self, mesh: Mesh) -> None:
        self._steps.value = mesh.session.steps
        super().follow(mesh)

    def _assign(self, mesh: Mesh) -> None:
        self._ranks.value = mesh.ranks
        if mesh.data.shards:
            np.asarray(self._owned)[: mesh.data.of] = np.isin(np.arange(mesh.data.of), mesh.data.shards)
            self._shards.value = mesh.data.of

    def select(self, numbered: Iterable[tuple[int, Any]]) -> Iterator[Any]:
        """Yield this peer's samples of one pass."""
        me = self._begin()
        shards, owned = self._shards, self._owned
        if self._ranks.value > 1 and _worker():
            # Workers of different ranks would see a change at different positions, and end after different steps.
            shards, owned = ctypes.c_int64(shards.value), type(owned).from_buffer_copy(owned)
        for position, sample in numbered:
            if position >= self._skip[me]:
                self._positions[me] = position + 1
                if owned[_shard_of(position, shards.value)]:
                    yield sample
        self._skip[me], self._ended[me] = 0, True

    def _begin(self) -> int:
        me, readers = reader()
        if readers != self._readers.value and self._skip[me] and _worker():
            log.warning("num_workers differs from that of the checkpoint: the stream resumes at an inexact position")
        if _worker() or not self._skip[me]:
            self._readers.value = readers
        if self._steps.value > self._began[me]:  # a pass without a step only inspected the data
            self._skip[me] = 0
        self._began[me], self._positions[me], self._ended[me] = self._steps.value, self._skip[me], False
        return me

    def rewind(self) -> None:
        """Forget the restored positions, for a trainer that skips batches itself."""
        np.asarray(self._skip)[:] = 0

    def state_dict(self) -> dict[str, Any]:
        """Return the position of each reader."""
        readers = self._readers.value
        return {"positions": [0] * readers if all(self._ended[:readers]) else self._positions[:readers]}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Make the next pass begin at those positions."""
        readers = self._readers.value = len(state["positions"])
        self._skip[:readers] = self._positions[:readers] = state["positions"]
        np.asarray(self._began)[:] = sys.maxsize


def _shard_of(position: int, shards: int) -> int:
    """Assign positions round-robin. Each round starts at a hashed offset, so that periodic data spread evenly."""
    fraction = (position // shards * 0x9E3779B9) & 0xFFFFFFFF  # Fibonacci hashing
    return (position + (fraction * shards >> 32)) % shards
