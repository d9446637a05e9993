"""Overwrites the seeds in the samplers of a loader, and its next indexes. Libraries offer no way to change them."""

from __future__ import annotations

import zlib
from collections.abc import Iterator
from typing import Any

import torch
from torch.utils.data import IterableDataset, RandomSampler, Sampler, default_collate

from .hook import Hook

SEEDS = Hook(
    "seed the trainer's sampler for this peer",
    "peers with equal seeds may draw equal batches, so use starling.shard",
)
INDEXES = Hook("read only this peer's samples", "each peer reads all samples of a shared batch")
COMMON = "_common_order"  # marks a sampler whose order must not differ between peers
ADDED = "_added_generator"  # marks a sampler that has its generator from reseed
MAX_NESTED = 1024  # samplers in a list; a longer one has indexes


def chain(owner: Any) -> Iterator[Any]:
    """Yield the samplers from which a loader draws, the outermost first."""
    for name in ("batch_sampler", "sampler"):
        sampler = getattr(owner, name, None)
        if hasattr(sampler, "__dict__"):
            yield sampler
            yield from chain(sampler)
            return


def tree(owner: Any) -> Iterator[Any]:
    """Yield the same with the samplers inside those, as in one that draws from several data sets in turn."""
    found = list(chain(owner))
    for sampler in found:  # the list grows
        yield sampler
        for value in vars(sampler).values():
            is_short = isinstance(value, (list, tuple, dict)) and len(value) <= MAX_NESTED
            items = (value.values() if isinstance(value, dict) else value) if is_short else [value]
            found += [each for each in items if isinstance(each, Sampler) and not any(each is s for s in found)]


def share_order(loader: Any, epoch: int) -> None:
    """Undo reseed, and prepare a loader for an epoch. The caller sets the states of its generators."""
    with SEEDS.guard():
        for owner in loader, *tree(loader):
            if hasattr(owner, "set_epoch"):
                owner.set_epoch(epoch)
        for sampler in tree(loader):
            fields = vars(sampler)
            fields[COMMON] = True
            if name := _seed_name(fields):
                fields[name] = fields.get("_script_seed", fields[name])
            elif fields.pop(ADDED, False):
                fields["generator"] = None


def generators_of(loader: Any) -> dict[Any, int]:
    """Return the generators that the script has given to a loader and its samplers, each with its first seed."""
    seeds = {}
    for owner in loader, *tree(loader):
        generator, fields = getattr(owner, "generator", None), getattr(owner, "__dict__", {})
        if isinstance(generator, torch.Generator) and ADDED not in fields and not _seed_name(fields):
            seeds[generator] = fields.get("_script_seed", generator.initial_seed())
    return seeds


def start_workers(loader: Any) -> None:
    """Start the persistent workers of a loader, unless they run."""
    inner = getattr(loader, "base_dataloader", loader)  # accelerate wraps it
    with SEEDS.guard():
        if inner._iterator is None:
            inner._iterator = inner._get_iterator()


def detach_indexes(iterator: Any) -> Iterator[Any] | None:
    """Return the indexes of a loader's new iterator for read_at, or None unless it reads by index in this process."""
    if type(iterator).__name__ == "_SingleProcessDataLoaderIter":
        with INDEXES.guard():
            return None if isinstance(iterator._dataset, IterableDataset) else iter(iterator._sampler_iter)
    return None


def read_at(iterator: Any, indexes: Any) -> Any:
    """Return what an iterator would yield for one item of its indexes."""
    iterator._sampler_iter = iter([indexes])
    return next(iterator)


def stacks(iterator: Any) -> bool:
    """Report whether an iterator collates its samples as PyTorch does by default."""
    return getattr(iterator, "_collate_fn", None) is default_collate


def reseed(loader: Any, peer: str, epoch: int, run_seed: int, ranks: int) -> bool:
    """Derive the seeds of a loader's samplers from the script's, and report whether it has any that shuffle."""
    changed = False
    with SEEDS.guard():
        for sampler in tree(loader):  # before any seed changes, because samplers may have one generator
            _note_seed(vars(sampler), run_seed)
        for sampler in tree(loader):
            vars(sampler).pop(COMMON, None)
            if _reseed(vars(sampler), peer, epoch, ranks):
                changed = True
            elif isinstance(sampler, RandomSampler):
                SEEDS.fail(f"{type(sampler).__name__} has neither a seed nor a generator")
    return changed


def _seed_name(fields: dict[str, Any]) -> str | None:
    return next((name for name in ("initial_seed", "seed") if isinstance(fields.get(name), int)), None)


def _note_seed(fields: dict[str, Any], run_seed: int) -> None:
    if name := _seed_name(fields):
        fields.setdefault("_script_seed", fields[name])
    elif "generator" in fields:
        seeded = isinstance(fields["generator"], torch.Generator)
        fields.setdefault("_script_seed", fields["generator"].initial_seed() if seeded else run_seed)


def _reseed(fields: dict[str, Any], peer: str, epoch: int, ranks: int) -> bool:
    name = _seed_name(fields)
    if name is None and "generator" not in fields:
        return False
    generator = fields.get("generator")
    seeded = isinstance(generator, torch.Generator)
    seed = zlib.crc32(f"{fields['_script_seed']} {peer}".encode()) >> 1
    if name:
        fields[name] = seed  # such a sampler adds the epoch itself
    if seeded:
        fields["generator"].manual_seed(seed + epoch)
    elif name is None and generator is None and ranks == 1:
        fields["generator"] = torch.Generator().manual_seed(seed + epoch)
        fields[ADDED] = True
    return True
