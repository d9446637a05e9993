"""Takes the samples of a DataLoader's batches before they are collated. PyTorch has no hook for that.

It patches the loader's iterator, because libraries subclass the loader and keep their iterators between epochs.

A worker collates the rows that its Reader expects to want, and sends all samples with them in case it wants others.
"""

from __future__ import annotations

import io
import pickle
import weakref
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import partial
from typing import Any, ClassVar, NamedTuple, Protocol

import torch
from torch.utils.data import IterableDataset

from .hook import Hook
from .patches import around

dataloader: Any = torch.utils.data.dataloader

FETCH = Hook("take the samples of a DataLoader", "the script stops; use a tested version of PyTorch, or starling.wrap")
METHODS = ("__init__", "_reset", "_next_index", "__next__")
TAP = "_starling_tap"  # the attribute of an iterator
SMALL_BYTES = 1 << 16  # of samples that pass through a pipe sooner than through shared memory

Collate = Callable[[Any], Any]
# Runs in a worker with the loader's collate_fn, the samples of a batch, and the number of the worker's earlier batches.
# It returns collated batches by their rows.
Guess = Callable[[Collate, list[Any], int], dict[range, Any]]


def is_worker() -> bool:
    """Report whether this process is a worker of a loader."""
    return dataloader.get_worker_info() is not None


class Draw(NamedTuple):
    """One batch before it is collated."""

    size: int  # 0 if it has no separate samples
    indexes: Any  # of those; None for an iterable data set
    read: Callable[[Sequence[int]], Any]  # returns the samples in some rows
    collate: Collate  # returns what the loader would yield for those
    collated: Mapping[range, Any] = {}  # what a worker has prepared, by rows
    has_samples: bool = True  # or else only the whole batch is available

    def batch(self, rows: range) -> Any:
        """Return what the loader would yield for some rows."""
        return self.collated[rows] if rows in self.collated else self.collate(self.read(rows))


class Reader(Protocol):
    """Decides what one iterator yields."""

    def restart(self) -> None:
        """Note that the iterator begins a pass."""

    def leave(self) -> None:
        """Note that the iterator has been deleted."""

    def drawing(self) -> AbstractContextManager[None]:
        """Surround code that may draw the order of the samples."""

    def guess(self) -> Guess | None:
        """Return the work for a batch that a worker is about to read. With None, it sends only the whole batch."""

    def next(self, draw: Callable[[bool], Draw]) -> Any:
        """Return the next batch. draw raises StopIteration at the end, and with True may leave the samples unread."""


class Samples:
    """The result of a deferred collate_fn. Loaders leave an object of an unknown class as it is."""

    def __init__(self, samples: Any) -> None:
        self._samples = samples
        self._ends: list[int] = []  # of the samples in their bytes, if they are packed
        self.size = len(samples) if isinstance(samples, list) else 0
        self.collated: dict[range, Any] = {}

    @property
    def are_present(self) -> bool:
        """Whether the samples have not been dropped."""
        return self._samples is not None

    def drop(self) -> None:
        """Keep only the number of samples."""
        self._samples = None

    def pack(self) -> None:
        """Copy all samples into one buffer. Each tensor from a worker would hold a file descriptor."""
        file = io.BytesIO()
        for sample in self._samples:
            _Pickler(file, protocol=5).dump(sample)
            self._ends.append(file.tell())
        if file.tell() <= SMALL_BYTES:
            self._samples = file.getvalue()
        else:
            self._samples = torch.frombuffer(file.getbuffer(), dtype=torch.uint8)

    def _get(self, row: int) -> Any:
        if not self._ends:
            return self._samples[row]
        data = self._samples[self._ends[row - 1] if row else 0 : self._ends[row]]
        return pickle.loads(data if isinstance(data, bytes) else data.numpy().data)  # of this script's own worker

    def select(self, rows: Sequence[int]) -> Any:
        """Return the argument of collate_fn."""
        return [self._get(row) for row in rows] if self.size else self._samples

    def pin_memory(self) -> Samples:
        """Pin what has been collated. The loader's thread calls this."""
        self.collated = {rows: _pin(batch) for rows, batch in self.collated.items()}
        return self


def _pin(batch: Any) -> Any:
    return dataloader._utils.pin_memory.pin_memory(batch)


class _Task:
    """The indexes of a batch on their way to a worker, with a Guess. The worker unpickles only the indexes."""

    def __init__(self, indexes: Any, guess: Guess | None) -> None:
        self._arguments = indexes, guess

    def __reduce__(self) -> tuple[Any, ...]:
        return _receive, self._arguments


def _receive(indexes: Any, guess: Guess | None) -> Any:
    _InWorker.guess = guess
    return indexes


class _InWorker:
    """The collate_fn of a worker."""

    guess: ClassVar[Guess | None] = None  # of the latest task; a worker finishes each before it receives the next

    def __init__(self, collate: Collate) -> None:
        self._collate = collate
        self._count = 0

    def __call__(self, samples: Any) -> Any:
        result, guess = Samples(samples), _InWorker.guess
        if not result.size:
            return self._collate(samples)
        if guess is None:
            result.drop()
            result.collated = {range(result.size): self._collate(samples)}
            return result
        result.pack()  # before collate_fn can change them
        with suppress(Exception):  # it is raised again if the script does get those rows
            result.collated = guess(self._collate, samples, self._count)
        self._count += 1
        return result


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
        self.may_draw = True  # the next indexes may need the global random numbers, which take long to exchange
        self._draws_once = _draws_once(iterator._index_sampler)
        self._collate = iterator._collate_fn
        may_train = torch.is_grad_enabled() or iterator._persistent_workers
        self._batches = bool(iterator._auto_collation and may_train)  # it defers their collation
        self._has_indexes = not isinstance(iterator._dataset, IterableDataset)
        self._may_wait = self._batches and self._has_indexes and not iterator._num_workers
        self._pins = bool(iterator._pin_memory)
        self._has_tasks = self._batches and iterator._num_workers > 0
        if self._batches:
            iterator._collate_fn = _InWorker(self._collate) if self._has_tasks else Samples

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
        return Draw(item.size, indexes, item.select, self._finish, item.collated, item.are_present)

    def record(self, indexes: Any) -> Any:
        """Note the indexes of a batch, and return what the iterator should use for them."""
        self.may_draw = not self._draws_once
        if self._has_indexes:
            self.indexes.append(list(indexes) if self._batches else [indexes])  # a sampler may refill one list
        return _Task(indexes, self.reader.guess()) if self._has_tasks else indexes

    def _finish(self, samples: Any) -> Any:
        batch = self._collate(samples)
        return _pin(batch) if self._pins else batch


def _draws_once(batches: Any) -> bool:
    """Report whether a sampler of batches uses the global random numbers at most for the first batch of a pass."""
    data = torch.utils.data
    sampler: Any = batches.sampler if type(batches) is data.BatchSampler else None
    is_plain = type(sampler) in (data.SequentialSampler, data.RandomSampler, data.DistributedSampler)
    return is_plain and getattr(sampler, "generator", None) is not torch.default_generator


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
        tap.may_draw = True
        tap.reader.restart()
        with tap.reader.drawing():
            original(iterator, *args, **options)

    def next_index(original: Callable[[Any], Any], iterator: Any) -> Any:
        if (tap := getattr(iterator, TAP, None)) is None:
            return original(iterator)
        with tap.reader.drawing() if tap.may_draw else nullcontext():
            indexes = original(iterator)
        return tap.record(indexes)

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
