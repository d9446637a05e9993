"""A checksum of how a script has divided its data into training and held-out parts.

Scripts do not pass their datasets to Starling, so these are found among the live objects.
"""

from __future__ import annotations

import logging
import sys
import zlib
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any

import numpy as np
from torch.utils.data import Subset, TensorDataset

from .._hooks import heap
from .watch import sample

log = logging.getLogger("starling")

ROWS = 32  # that are read of a held-out part

Part = tuple[int, int]  # the number of rows, and a checksum of them


class Split:
    """The fingerprint of all splits. It is saved, to be compared after a restart."""

    def __init__(self, datasets: Sequence[Any] = ()) -> None:
        """datasets are the parts of one more split."""
        subsets, tensor_datasets, dataset_dicts = _live()
        parts = _subsets(subsets)
        for split in datasets, *(list(each.values()) for each in dataset_dicts), *_by_columns(tensor_datasets):
            with suppress(Exception):  # a dataset may be anything, and training must not fail here
                parts += _held_out(split)
        parts.sort()
        sizes, rows = (zlib.crc32(repr(x).encode()) & 0xFFFF for x in ([size for size, _ in parts], parts))
        self.fingerprint = sizes << 16 | rows if parts else 0

    def state_dict(self) -> dict[str, int]:
        """Return the fingerprint."""
        return {"fingerprint": self.fingerprint}

    def load_state_dict(self, state: dict[str, int]) -> None:
        """Warn if the same sizes now hold other rows."""
        if 0 < state["fingerprint"] ^ self.fingerprint <= 0xFFFF:
            log.warning(
                "the data split differs from that before the restart, so rows that are held out now were trained on: "
                "give random_split or train_test_split a seed, and start anew with --fresh"
            )


def _live() -> list[list[Any]]:
    """Return the Subsets, the TensorDatasets and Hugging Face's DatasetDicts, from one search of the heap."""
    classes = Subset, TensorDataset, getattr(sys.modules.get("datasets"), "DatasetDict", None)
    found = heap.datasets(*(cls for cls in classes if isinstance(cls, type)))
    return [[each for each in found if type(each) is cls] for cls in classes]


def _subsets(subsets: list[Any]) -> list[Part]:
    """Describe the Subsets that have a dataset in common, as after random_split, by their indexes."""
    splits = defaultdict(list)
    for subset in subsets:
        with suppress(Exception):  # indices may be any sequence
            indexes = np.sort(np.asarray(subset.indices, "<i8"))
            splits[id(subset.dataset)].append((len(indexes), zlib.crc32(indexes.tobytes())))
    return [part for split in splits.values() if len(split) > 1 for part in split]


def _by_columns(datasets: list[Any]) -> Iterator[list[Any]]:
    """Yield the groups of TensorDatasets with the same columns, as after scikit-learn's train_test_split."""
    splits = defaultdict(list)
    for dataset in datasets:
        splits[tuple(t.shape[1:] for t in getattr(dataset, "tensors", ()))].append(dataset)
    yield from splits.values()


def _held_out(split: Sequence[Any]) -> list[Part]:
    """Describe all parts but the largest by their first rows. Peers may shuffle or divide the largest."""
    whole = [getattr(dataset, "_dataset", dataset) for dataset in split]  # not the share of starling.shard
    parts = sorted((len(dataset), zlib.crc32(first_rows(dataset))) for dataset in whole)
    return [*parts[:-1], (parts[-1][0], 0)] if len(parts) > 1 else []


def first_rows(dataset: Any) -> bytes:
    """Read stored values. Indexing could run the script's transforms, which draw random numbers."""
    if isinstance(dataset, TensorDataset):  # rounded, because machines normalise data slightly differently
        return b"".join(sample(t[:ROWS]).bfloat16().float().cpu().numpy().tobytes() for t in dataset.tensors)
    table = dataset.with_format("arrow")[:ROWS]
    # Images and audio are structures, with paths that differ between machines.
    exact = [c for c in table.columns if not any(t in str(c.type) for t in ("struct", "float", "double"))]
    return repr([column.to_pylist() for column in exact]).encode()
