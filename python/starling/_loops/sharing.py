"""What all kinds of loops need to share batches. It imports PyTorch."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, MutableMapping
from copy import copy
from itertools import islice
from operator import length_hint
from typing import Any

import torch

from .._checks.watch import is_private
from .._clock.portions import Batch, Layout
from .._clock.units import rows_of
from .._data.sharding import views_of
from .._hooks import samplers
from ..mesh import Mesh
from ..sampler import DistributedSampler
from .cycle import Cycle

log = logging.getLogger("starling")


def obstacle(mesh: Mesh, loader: Any) -> str:
    """Return why no loop could share the batches of a loader, or an empty string. loader may be None."""
    if mesh.ranks > 1:
        return "it has several processes"
    if any(True for _ in views_of(loader)):
        return "starling.shard divides its data"
    if any(map(_divides, samplers.chain(loader))):
        return "its sampler divides the data"
    if is_private(mesh.session.watch):
        return "its privacy guarantee depends on its own batches"
    if loader is not None and not length_hint(loader):
        return "its data set has no length"
    return ""


def _divides(sampler: Any) -> bool:
    return isinstance(sampler, DistributedSampler) or getattr(sampler, "num_replicas", 1) > 1


def decline(mesh: Mesh, why: str) -> None:
    """Tell the user of an obstacle, if the run would otherwise share batches."""
    if mesh.session.clock.portion:
        log.warning("this peer does not share its batches: %s", why)


def layout_of(loader: Any, micro_batches: int, splits: bool = False) -> Layout:
    """Return the layout of a step whose micro-batches come from a loader. splits offers to divide their rows."""
    rows = rows_of(loader)
    return Layout(micro_batches, micro_batches * rows, splits and rows > 1)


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


def own_rows(item: Any, batch: Batch, index: int) -> Any:
    """Return this peer's rows of the micro-batch at an index, or all if they cannot be divided."""
    selected = select_rows(item, batch.own[index], batch.grain) if batch.share_of(index) < 1 else None
    return item if selected is None else selected


def trained_by(optimizers: Iterable[Any]) -> list[Any]:
    """Return the parameters that get gradients, each once."""
    groups = (group for optimizer in optimizers for group in optimizer.param_groups)
    return list({id(p): p for group in groups for p in group["params"] if p.requires_grad}.values())


class Reader:
    """Reads a loader in the order that all peers have while they share batches, and otherwise in this peer's own."""

    def __init__(self, mesh: Mesh, loader: Any) -> None:
        self._mesh = mesh
        self._loader = loader
        self._obstructed = bool(obstacle(mesh, loader))
        self._own = Cycle()
        self._common: Iterator[Any] | None = None
        self._epoch = 0  # of that pass
        self._next = 0  # the index of its next micro-batch

    def take(self, begin: Callable[[], Iterator[Any]], epoch: int, index: int) -> list[Any]:
        """Return a micro-batch of an epoch, or none if the loader is too short. begin starts a pass over the loader."""
        if self._obstructed:
            return self._own.take(begin)
        if self._mesh.session.clock.portion is None:
            self._common = None
            return self._own.take(lambda: self._begin_own(begin))
        if self._common is None or epoch != self._epoch or index < self._next:
            self._own = Cycle()  # a loader with persistent workers has only one iterator
            samplers.share_order(self._loader, epoch, self._mesh.seed)
            self._common = islice(begin(), None)
            self._epoch = epoch
            self._next = 0
        skipped = index - self._next
        self._next = index + 1
        return list(islice(self._common, skipped, skipped + 1))

    def _begin_own(self, begin: Callable[[], Iterator[Any]]) -> Iterator[Any]:
        mesh = self._mesh
        samplers.reseed(self._loader, mesh.peer, mesh.session.steps, mesh.seed, mesh.ranks)
        return begin()
