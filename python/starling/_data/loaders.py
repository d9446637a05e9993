"""Makes shuffling data loaders differ between peers from the first batch on.

They behave as usual outside a mesh and under torch.no_grad.
"""

from __future__ import annotations

import functools
import zlib
from collections.abc import Callable
from typing import Any

import torch
from torch.utils.data import SequentialSampler

from .._hooks.iteration import Change, intercept
from .._hooks.samplers import COMMON
from ..mesh import Mesh
from .coverage import Coverage


def separate(mesh: Mesh) -> None:
    """Make PyTorch's data loaders draw this peer's own batches."""
    if mesh.peer:
        install()
    if mesh.session.clock.reading.clocked and mesh.ranks == 1:
        mesh.session.coverage = Coverage(mesh)


@functools.cache
def install() -> None:
    """Intercept the classes, once."""
    intercept("DataLoader", functools.partial(_in_training, _load))
    intercept("BatchSampler", _draw)
    intercept("RandomSampler", functools.partial(_in_training, _shuffle))
    intercept("DistributedSampler", functools.partial(_in_training, _shuffle_ranks))


def _in_training(prepare: Callable[[Mesh, Any], Change], iterable: Any) -> Change:
    mesh = Mesh.current
    if mesh is None or not mesh.active or not torch.is_grad_enabled():
        return None
    return None if mesh.session.keeps_order or hasattr(iterable, COMMON) else prepare(mesh, iterable)


def _load(mesh: Mesh, loader: Any) -> None:
    in_order = isinstance(getattr(loader.batch_sampler, "sampler", None), SequentialSampler)
    if loader.num_workers or not in_order:
        mesh.separate_generators()
    if mesh.session.coverage is not None:
        mesh.session.coverage.begin_loader(loader)


def _draw(sampler: Any) -> Change:
    mesh = Mesh.current
    if mesh is None or not mesh.active or mesh.session.coverage is None or not torch.is_grad_enabled():
        return None
    return functools.partial(mesh.session.coverage.draw, sampler)


def _shuffle(mesh: Mesh, sampler: Any) -> Change:
    size = len(sampler.data_source)
    if sampler.generator is None:
        mesh.separate_generators()
    is_common = sampler.generator is not None or mesh.session.shares  # shared steps have equal global generators
    if is_common and sampler.num_samples >= size:  # fewer samples from a fixed seed may be a validation set
        return _rotation(mesh, size)
    return None


def _shuffle_ranks(mesh: Mesh, sampler: Any) -> Change:
    if sampler.shuffle and sampler.num_replicas == mesh.ranks:  # else the script divides the data among peers itself
        return _rotation(mesh, len(sampler.dataset))
    return None


def _rotation(mesh: Mesh, size: int) -> Change:
    """Turn a permutation into another one. It is the same after a restart, so a script can skip to its position."""
    offset = zlib.crc32(mesh.peer.encode())
    return lambda indexes: ((i + offset) % size for i in indexes)
