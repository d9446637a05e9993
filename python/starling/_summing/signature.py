"""A few numbers by which peers tell whether they read the same samples."""

from __future__ import annotations

import pickle
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import islice, zip_longest
from numbers import Real
from typing import Any, NamedTuple

import numpy as np
import torch

from .._session.generators import global_states, seed_host
from . import fingerprint

SAMPLES = 16
FIELDS = 8  # of a sample
VALUES = 1024  # of a field
UNKNOWN = 0.0
SEED, OTHER_SEED = "signature", "another"


class Signature(NamedTuple):
    """The description of a data set."""

    numbers: list[float]
    is_repeatable: bool = False  # its samples have fields, all of which were the same in two reads
    fields: fingerprint.Fields = fingerprint.Fields()  # of its batches


def of_loader(loader: Any, indexes: list[Any]) -> Signature:
    """Describe the data set of a loader, which may be None.

    If workers read it, so does one here. A file that this process opened would be shared by all later workers.
    """
    describe = partial(of, getattr(loader, "dataset", None), collate=getattr(loader, "collate_fn", None))
    if indexes and getattr(loader, "num_workers", 0) > 0:
        with suppress(Exception):  # as below
            options: Any = {"num_workers": 1, "multiprocessing_context": loader.multiprocessing_context}
            tasks: Any = [indexes]
            (result,) = torch.utils.data.DataLoader(tasks, batch_size=None, collate_fn=describe, **options)
            return Signature(*result)
        return Signature([])
    return describe(indexes)


def of(dataset: Any, indexes: list[Any], collate: Callable[[Any], Any] | None = None) -> Signature:
    """Describe the length of a data set, and each field of some samples. It changes the global generators.

    The samples are read twice with one seed. A field that differs then has an augmentation that peers cannot repeat.
    """
    numbers: list[float] = []
    fields: list[float] = []
    of_batches = fingerprint.Fields()
    with suppress(Exception):  # a data set may be anything, and training must not fail here
        numbers += _exactly(len(dataset))
        numbers += of_indexes(indexes) if indexes else []
        samples, again = _read(dataset, indexes, SEED), _read(dataset, indexes, SEED)
        for first, second in zip(_fields(samples), _fields(again)):
            fields += _sums(first) if first == second else [UNKNOWN] * 2
        if collate and indexes:
            batch, is_random = collate(samples), _has_drawn()
            other = _read(dataset, indexes, OTHER_SEED) if is_random else again
            of_batches = fingerprint.fields_of(batch, collate(other), is_random)
    return Signature(numbers + fields, bool(fields) and UNKNOWN not in fields, of_batches)


def of_indexes(indexes: list[Any]) -> list[float]:
    """Describe some indexes, unless they are not integers."""
    with suppress(Exception):  # a sampler may yield anything
        return _exactly(np.array(indexes, np.int64).tolist())
    return [UNKNOWN] * len(_exactly(0))


def of_samples(samples: Any) -> list[float]:
    """Describe the samples or micro-batches of a stream, which cannot be read twice."""
    with suppress(Exception):  # as in of
        return [min(leaf, 1e30) for leaf in islice(_leaves(samples), FIELDS)]
    return []


def _exactly(value: Any) -> list[float]:
    """Return numbers that differ by more than the agent's tolerance if the value does."""
    return [1.0 + byte for byte in zlib.crc32(ascii(value).encode()).to_bytes(4, "little")]


def _read(dataset: Any, indexes: list[Any], seed: str) -> list[Any]:
    seed_host(seed)
    return [dataset[i] for i in indexes]


def _has_drawn() -> bool:
    """Report whether anything has used a global generator since it got SEED."""
    states = pickle.dumps(global_states())
    seed_host(SEED)
    return states != pickle.dumps(global_states())


def _fields(samples: list[Any]) -> list[tuple[float, ...]]:
    return list(zip_longest(*(list(islice(_leaves(each), FIELDS)) for each in samples), fillvalue=0.0))


def _leaves(value: Any) -> Iterator[float]:
    """Yield a number that is not negative for each field. A path counts without its folder, which hosts may vary."""
    if isinstance(value, Mapping):
        value = tuple(value[key] for key in sorted(value, key=str))
    if isinstance(value, torch.Tensor):
        value = value.detach().cpu().float().numpy()
    if isinstance(value, str):
        yield _exactly(value.rpartition("/")[2] if value.startswith("/") else value)[0]
    elif isinstance(value, tuple) or isinstance(value, list) and not all(isinstance(each, Real) for each in value):
        for each in value:
            yield from _leaves(each)
    elif (array := np.asarray(value)).dtype.kind in "biuf":
        values = array.ravel()[:: array.size // VALUES | 1].astype(np.float64)
        yield float(np.abs(np.nan_to_num(values, posinf=0, neginf=0)) @ fingerprint.weights(len(values)))


def _sums(field: tuple[float, ...]) -> list[float]:
    """Return two sums of positive terms, whose relative error is therefore that of the samples."""
    return [float(np.clip(np.dot(each, fingerprint.weights(len(each))), 1e-30, 1e30)) for each in (field, field[::-1])]
