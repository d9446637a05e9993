"""Makes shuffling data loaders differ between peers from the first batch on.

A loader draws the order of a whole epoch, and the seeds of its workers, before the first step. PyTorch has no hook for
that, so this module wraps three methods. They behave as usual outside a mesh and under torch.no_grad.
"""

from __future__ import annotations

import functools
import zlib
from collections.abc import Callable, Iterator
from typing import Any

import torch
from torch.utils.data import DataLoader, DistributedSampler, RandomSampler, SequentialSampler

from ..mesh import Mesh


def separate(mesh: Mesh) -> None:
    """Make PyTorch's data loaders draw this peer's own batches."""
    if mesh.peer:
        install()


@functools.cache
def install() -> None:
    """Wrap the methods, once."""
    _wrap(DataLoader, _load)
    _wrap(RandomSampler, _shuffle)
    _wrap(DistributedSampler, _shuffle_ranks)


def _wrap(cls: Any, replacement: Callable[[Mesh, Any, Any], Any]) -> None:
    original = cls.__iter__

    @functools.wraps(original)
    def iterate(self: Any) -> Any:
        mesh = Mesh.current
        if mesh is None or not mesh.active or not torch.is_grad_enabled():
            return original(self)
        return replacement(mesh, self, original)

    cls.__iter__ = iterate


def _load(mesh: Mesh, loader: Any, original: Any) -> Any:
    in_order = isinstance(getattr(loader.batch_sampler, "sampler", None), SequentialSampler)
    if loader.num_workers or not in_order:
        mesh.separate_generators()
    return original(loader)


def _shuffle(mesh: Mesh, sampler: Any, original: Any) -> Any:
    size = len(sampler.data_source)
    if sampler.generator is None:
        mesh.separate_generators()
    elif sampler.num_samples >= size:  # fewer samples from a fixed seed may be a validation set
        return _rotate(mesh, original(sampler), size)
    return original(sampler)


def _shuffle_ranks(mesh: Mesh, sampler: Any, original: Any) -> Any:
    if sampler.shuffle and sampler.num_replicas == mesh.ranks:  # else the script divides the data among peers itself
        return _rotate(mesh, original(sampler), len(sampler.dataset))
    return original(sampler)


def _rotate(mesh: Mesh, indexes: Iterator[int], size: int) -> Iterator[int]:
    """Turn a permutation into another one. It is the same after a restart, so a script can skip to its position."""
    offset = zlib.crc32(mesh.peer.encode())
    return ((i + offset) % size for i in indexes)
