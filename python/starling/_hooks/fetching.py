"""Takes the samples of a DataLoader's batches before they are collated. PyTorch has no hook for that.

It patches the loader's iterator, because libraries subclass the loader and keep their iterators between epochs.
"""

from __future__ import annotations

import io
import pickle
import weakref
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from functools import partial
from typing import Any, NamedTuple, Protocol

import torch
from torch.utils.data import IterableDataset

from .hook import Hook
from .patches import around

dataloader: Any = torch.utils.data.dataloader

FETCH = Hook("take the samples of a DataLoader", "the script stops; use a tested version of PyTorch, or starling.wrap")
METHODS = ("__init__", "_reset", "_next_index", "__next__")
TAP = "_starling_tap"  # the attribute of an iterator


def is_worker() -> bool:
    """Report whether this process is a worker of a loader."""
    return dataloader.get_worker_info() is not None


class Draw(NamedTuple):
    """One batch before it is collated."""

    size: int  # 0 if it has no separate samples
    indexes: Any  # of those; None for an iterable data set
    read: Callable[[Sequence[int]], Any]  # returns the samples in some rows
    collate: Callable[[Any], Any]  # returns what the loader would yield for those


class Reader(Protocol):
    """Decides what one iterator yields."""

    def restart(self) -> None:
        """Note that the iterator begins a pass."""

    def leave(self) -> None:
        """Note that the iterator has been deleted."""

    def drawing(self) -> AbstractContextManager[None]:
        """Surround code that may draw the order of the samples."""

    def next(self, draw: Callable[[bool], Draw]) -> Any:
        """Return the next batch. draw raises StopIteration at the end, and with True may leave the samples unread."""


class Samples:
    """The result of a deferred collate_fn. Loaders leave an object of an unknown class as it is."""

    def __init__(self, samples: Any) -> None:
        self._samples = samples
        self._ends: list[int] = []  # of the samples in their bytes, if they are packed
        self.size = len(samples) if isinstance(samples, list) else 0
        if self.size and is_worker():
            self._pack()

    def _pack(self) -> None:
        """Put all samples into one tensor. Each tensor from a worker would hold a file descriptor."""
        file = io.BytesIO()
        for sample in self._samples:
            _Pickler(file, protocol=4).dump(sample)
            self._ends.append(file.tell())
        self._samples = torch.frombuffer(file.getbuffer(), dtype=torch.uint8)

    def _get(self, row: int) -> Any:
        if not self._ends:
            return self._samples[row]
        start = self._ends[row - 1] if row else 0
        return pickle.loads(self._samples[start : self._ends[row]].numpy().data)  # of this script's own worker

    def select(self, rows: Sequence[int]) -> Any:
        """Return the argument of collate_fn."""
        return [self._get(row) for row in rows] if self.size else self._samples


class _Pickler(pickle.Pickler):
    def reducer_override(self, value: Any) -> Any:
        """Write a tensor without the rest of its storage, which may hold the whole data set."""
        if not isinstance(value, torch.Tensor) or value.layout != torch.strided:
            return NotImplemented
        if type(value) is torch.Tensor and value.dtype != torch.bfloat16 and not value.requires_grad:
            return _from_numpy, (value.numpy(),)
        own: Any = value.clone()
        return own.__reduce_ex__(4)


def _from_numpy(array: Any) -> Any:
    return torch.from_numpy(array)


class _Tap:
    """The changed methods of one iterator."""

    def __init__(self, iterator: Any, reader: Reader) -> None:
        self.reader = reader
        self._watch = weakref.ref(iterator, lambda _: reader.leave())
        self.indexes: deque[Any] = deque()  # that have been drawn for batches which are yet to come
        self._collate = iterator._collate_fn
        may_train = torch.is_grad_enabled() or iterator._persistent_workers
        self._batches = bool(iterator._auto_collation and may_train)  # it defers their collation
        self._has_indexes = not isinstance(iterator._dataset, IterableDataset)
        self._may_wait = self._batches and self._has_indexes and not iterator._num_workers
        self._pins = bool(iterator._pin_memory)
        if self._batches:
            iterator._collate_fn = Samples

    def draw(self, iterator: Any, original: Callable[[Any], Any], lazily: bool) -> Draw:
        if lazily and self._may_wait:
            iterator._next_index()
            indexes = self.indexes.popleft()
            return Draw(len(indexes), indexes, partial(_read, iterator._dataset_fetcher, indexes), self._finish)
        with self.reader.drawing():
            item = original(iterator)
        indexes = self.indexes.popleft() if self.indexes and self._has_indexes else None
        if not isinstance(item, Samples):
            return Draw(0, indexes, lambda _: item, lambda same: same)
        return Draw(item.size, indexes, item.select, self._finish)

    def record(self, indexes: Any) -> None:
        if self._has_indexes:
            self.indexes.append(list(indexes) if self._batches else [indexes])  # a sampler may refill one list

    def _finish(self, samples: Any) -> Any:
        batch = self._collate(samples)
        return dataloader._utils.pin_memory.pin_memory(batch) if self._pins else batch


def _read(fetcher: Any, indexes: list[Any], rows: Sequence[int]) -> Any:
    samples = fetcher.fetch([indexes[row] for row in rows])
    return samples.select(range(samples.size))


def intercept(reader_of: Callable[[Any], Reader | None]) -> bool:
    """Give each new iterator the Reader for its loader, if there is one. Report whether that is possible."""

    def create(original: Callable[..., None], iterator: Any, loader: Any) -> None:
        reader = reader_of(loader)
        if reader is None:
            return original(iterator, loader)
        with reader.drawing():
            original(iterator, loader)
        with FETCH.guard():
            setattr(iterator, TAP, _Tap(iterator, reader))

    def reset(original: Callable[..., None], iterator: Any, *args: Any, **options: Any) -> None:
        if (tap := getattr(iterator, TAP, None)) is None:
            return original(iterator, *args, **options)
        tap.indexes.clear()
        tap.reader.restart()
        with tap.reader.drawing():
            original(iterator, *args, **options)

    def next_index(original: Callable[[Any], Any], iterator: Any) -> Any:
        if (tap := getattr(iterator, TAP, None)) is None:
            return original(iterator)
        with tap.reader.drawing():
            indexes = original(iterator)
        tap.record(indexes)
        return indexes

    def next_batch(original: Callable[[Any], Any], iterator: Any) -> Any:
        if (tap := getattr(iterator, TAP, None)) is None:
            return original(iterator)
        return tap.reader.next(lambda lazily: tap.draw(iterator, original, lazily))

    with FETCH.guard():
        base = dataloader._BaseDataLoaderIter
        for name in METHODS:
            getattr(base, name)  # a part of the patches would yield uncollated samples
        for name, wrapper in zip(METHODS, (create, reset, next_index, next_batch)):
            around(base, name, wrapper)  # type: ignore[arg-type]
        return True
    return False
