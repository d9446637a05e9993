"""Views of a dataset that contain only this peer's samples."""

from __future__ import annotations

import functools
import itertools
import operator
from collections.abc import Iterable, Iterator, Mapping
from multiprocessing.context import get_spawning_popen
from typing import TYPE_CHECKING, Any

from .shares import IndexShare, StreamShare, reader

if TYPE_CHECKING:
    from torch.utils.data import IterableDataset as _Generic

    IterableDataset = _Generic[Any]
else:
    try:
        from torch.utils.data import IterableDataset
    except ImportError:

        class IterableDataset:
            """The base class of streams without PyTorch."""


def shard(dataset: Any) -> Any:
    """Return this peer's share of a training set that all peers have in the same order.

    dataset is a map-style dataset, an IterableDataset, a Hugging Face dataset or any iterable. The share follows
    changes in membership, and reading resumes after a restart. Until the script joins a mesh, it is the whole dataset.
    The ranks of one peer get the same share, and divide it as they would the dataset.
    """
    if isinstance(dataset, View):
        return dataset
    if isinstance(dataset, (Mapping, str, bytes)):
        raise TypeError(f'starling.shard got a {type(dataset).__name__}: pass one dataset, such as data["train"]')
    if hasattr(dataset, "__getitem__") and hasattr(dataset, "__len__") and not _is_stream(dataset):
        return IndexedView(dataset, IndexShare(len(dataset)))
    if isinstance(dataset, Iterable):
        return StreamView(dataset, StreamShare())
    raise TypeError(f"starling.shard got a {type(dataset).__name__}: it needs __getitem__ and __len__, or __iter__")


def _is_stream(dataset: Any) -> bool:
    base: Any = IterableDataset
    return isinstance(dataset, base)


def _is_huggingface(dataset: Any) -> bool:
    names = ("datasets.arrow_dataset.Dataset", "datasets.iterable_dataset.IterableDataset")
    return any(f"{base.__module__}.{base.__name__}" in names for base in type(dataset).__mro__)


class View:
    """Forwards attributes to the dataset. Hugging Face methods such as map apply to all of it and return a view."""

    def __init__(self, dataset: Any, share: Any) -> None:
        self._dataset, self._share = dataset, share

    def _class(self) -> type:
        return type(self._dataset) if _is_huggingface(self._dataset) else type(self)

    if not TYPE_CHECKING:
        __class__ = property(_class)  # Trainer and trl prepare a dataset according to isinstance

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__") or name == "_dataset":
            raise AttributeError(name)
        value = getattr(self._dataset, name)
        if not callable(value) or not _is_huggingface(self._dataset):
            return value
        if name == "train_test_split":
            raise TypeError("this dataset is already sharded: split it first, and pass the training set to shard")

        @functools.wraps(value)
        def method(*args: Any, **options: Any) -> Any:
            result = value(*args, **options)
            return shard(result) if _is_huggingface(result) else result

        return method

    def __reduce_ex__(self, protocol: Any) -> Any:
        if get_spawning_popen() is None:  # shared memory can be passed only to a new process
            return shard, (self._dataset,)
        return type(self), (self._dataset, self._share)

    def __repr__(self) -> str:
        return f"starling.shard({self._dataset!r})"


class IndexedView(View):
    """A share of a map-style dataset."""

    def __len__(self) -> int:
        return len(self._share)

    def __getitem__(self, index: Any) -> Any:
        if isinstance(index, str):  # a column
            return self._dataset[index]
        if isinstance(index, slice):
            index = range(len(self))[index]
        if not isinstance(index, (list, range)) and not getattr(index, "ndim", 0):
            return self._dataset[self._sample(index)]
        if isinstance(self._dataset, (list, tuple, range)):
            return self.__getitems__(index)
        return self._dataset[[self._sample(i) for i in index]]

    def __getitems__(self, indexes: Iterable[int]) -> Any:
        samples = [self._sample(i) for i in indexes]
        batched = getattr(self._dataset, "__getitems__", None)
        return batched(samples) if batched else [self._dataset[i] for i in samples]

    def __iter__(self) -> Iterator[Any]:
        return (self[i] for i in range(len(self)))

    def _sample(self, index: Any) -> Any:
        index = operator.index(index)
        if not -len(self._dataset) <= index < len(self._dataset):
            raise IndexError(f"index {index} is outside a dataset of {len(self._dataset)} samples")
        return self._share.sample(index)


class StreamView(View, IterableDataset):
    """A share of a stream."""

    _numbered: Iterator[tuple[int, Any]] | None = None

    def __iter__(self) -> Iterator[Any]:
        numbered = self._numbered
        if numbered is None:
            # An IterableDataset divides itself between workers.
            me, readers = (0, 1) if _is_stream(self._dataset) else reader()
            numbered = enumerate(itertools.islice(self._dataset, me, None, readers))
        if isinstance(self._dataset, Iterator) and not _is_stream(self._dataset):
            self._numbered = numbered  # a generator continues where the last loop left it
        yield from self._share.select(numbered)


def views_of(owner: Any) -> Iterator[View]:
    """Yield the results of starling.shard that a loader or a dataset reads."""
    if isinstance(owner, View):
        yield owner
    elif isinstance(getattr(owner, "datasets", None), (list, tuple)):  # ConcatDataset and ChainDataset
        for part in owner.datasets:
            yield from views_of(part)
    elif hasattr(owner, "dataset"):
        yield from views_of(owner.dataset)
