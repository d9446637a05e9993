"""What all kinds of loops need to share batches. It imports PyTorch."""

from __future__ import annotations

from collections.abc import Callable, Iterator, MutableMapping
from copy import copy
from operator import length_hint
from typing import Any

import torch

from .._checks.watch import ModuleWatch, is_private
from .._clock.overhead import overhead
from .._clock.units import rows_of
from .._data.sharding import views_of
from .._hooks import samplers
from .._summing import fingerprint, ranks, signature
from .._summing.batch import Layout, Piece
from .._summing.deferred import Deferred, resolve
from .._summing.feed import Feed
from .._summing.order import Order
from .._summing.step import SharedStep, Step
from ..mesh import Mesh
from ..sampler import DistributedSampler
from .cycle import Cycle


def obstacle(mesh: Mesh, loader: Any) -> str:
    """Return why a loop cannot share the batches of a loader, or an empty string. loader may be None."""
    if loader is not None and not length_hint(loader):
        return data_obstacle(mesh, loader) or "its data set has no length"
    return data_obstacle(mesh, loader)


def data_obstacle(mesh: Mesh, loader: Any) -> str:
    """Return the same for a loop that can share a stream."""
    if not isinstance(mesh.session.watch, ModuleWatch):
        return "its model is not a PyTorch module"
    if any(True for _ in views_of(loader)):
        return "starling.shard divides its data"
    if any(_divides(sampler, mesh.ranks) for sampler in samplers.chain(loader)):
        return "its sampler divides the data"
    if is_private(mesh.session.watch):
        return "its privacy guarantee depends on its own batches"
    return ""


def _divides(sampler: Any, processes: int) -> bool:
    return isinstance(sampler, DistributedSampler) or getattr(sampler, "num_replicas", 1) > processes


def layout_of(loader: Any, micro_batches: int, splits: bool = False) -> Layout:
    """Return the layout of a step whose micro-batches come from a loader. splits offers to divide their rows.

    The ranks of a group train their micro-batches of one number together, and so count as one larger device.
    """
    rows = rows_of(loader)
    return Layout(micro_batches, micro_batches * rows * ranks.count(), splits and rows > 1 and ranks.count() == 1)


def select_rows(item: Any, rows: list[int], size: int) -> Any:
    """Return some rows of a micro-batch, or None unless it consists of tensors with size rows."""
    if isinstance(item, torch.Tensor):
        return item[rows] if item.shape[:1] == (size,) else None
    if not isinstance(item, MutableMapping) and type(item) not in (list, tuple):
        return None
    parts = [select_rows(value, rows, size) for value in (item.values() if isinstance(item, MutableMapping) else item)]
    if any(part is None for part in parts):
        return None
    if not isinstance(item, MutableMapping):
        return type(item)(parts)
    selected = copy(item)
    selected.update(zip(item, parts))
    return selected


def own_rows(item: Any, piece: Piece) -> Any:
    """Return a piece of a micro-batch, or all rows if they cannot be divided."""
    if piece.share < 1 and isinstance(item, Deferred) and item.has_rows(piece.of):
        return item.select(piece.parts).read()
    item = fresh(resolve(item))
    selected = select_rows(item, list(piece.parts), piece.of) if piece.share < 1 else None
    return item if selected is None else selected


def _fingerprint(items: list[Any], fields: fingerprint.Fields) -> list[float]:
    """Describe the micro-batches of a step by their indexes if they have not been read, and otherwise by their data."""
    if items and isinstance(items[0], Deferred):
        return [signature.UNKNOWN] * fingerprint.SLOTS + signature.of_indexes([item.indexes for item in items])
    return fingerprint.of(items, fields)


class Reader:
    """Reads a loader in the order that all peers have while they share batches, and otherwise in this peer's own."""

    def __init__(self, mesh: Mesh, loader: Any, order: Order) -> None:
        self._mesh = mesh
        self._loader = loader
        self._order = order
        self._obstructed = bool(obstacle(mesh, loader))
        self._own = Cycle()
        self.feed = Feed(order)
        self._step: Step | None = None
        self._read: list[Any] = []  # the micro-batches of that step, because a backup may need any of them

    def take(self, begin: Callable[[], Iterator[Any]], step: Step, first: int, piece: Piece) -> list[Any]:
        """Return the rows of a piece, or nothing if the loader is too short.

        begin starts a pass over the loader. first is the index of the step's first micro-batch in its epoch.
        """
        if self._obstructed:
            return self._own.take(begin)
        is_alone = len(self._mesh.data.shards) == self._mesh.data.of
        continues = self.feed.is_open and is_alone and not step.offered  # a new pass would repeat samples
        if not step.common and not continues:
            self.feed.close()
            return self._own.take(lambda: self._begin_own(begin))
        if not isinstance(step, SharedStep):
            return self._take_common(begin, step.batch.epoch, first + piece.number, 1)
        if step is not self._step:
            self._step = step
            described = self._order.describe(step.batch.epoch)
            self._read = self._take_common(begin, step.batch.epoch, first, step.batch.length, described.is_repeatable)
            if step.is_audited:  # it trains all of them
                with step.loading():
                    self._read = list(map(resolve, self._read))
            if self._mesh.ranks == 1:  # another peer's ranks may divide the rows differently
                with overhead:
                    step.fingerprint = _fingerprint(self._read, described.fields)
        with step.loading():
            return [own_rows(item, piece) for item in self._read[piece.number : piece.number + 1]]

    def _take_common(
        self, begin: Callable[[], Iterator[Any]], epoch: int, index: int, count: int, lazily: bool = False
    ) -> list[Any]:
        length = length_hint(self._loader)
        later, index = divmod(index, length)
        if not self.feed.reaches(epoch + later, index):
            self._own = Cycle()  # a loader with persistent workers has only one iterator
            self.feed.open(begin, epoch + later)
        taken = self.feed.take(index, min(count, length - index), lazily)
        rest = index + count - length  # a step of starling.accumulate may reach into the next epoch
        return taken + self._take_common(begin, epoch + later + 1, 0, rest, lazily) if rest > 0 else taken

    def _begin_own(self, begin: Callable[[], Iterator[Any]]) -> Iterator[Any]:
        mesh = self._mesh
        samplers.reseed(self._loader, mesh.peer, mesh.session.steps, mesh.seed, mesh.ranks)
        return begin()


def fresh(item: Any) -> Any:
    """Return a shallow copy of a micro-batch that may be needed again, because scripts remove its labels."""
    return copy(item) if isinstance(item, (MutableMapping, list)) else item
