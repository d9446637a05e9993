"""Checks that the ranks of a process group hold one model."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from typing import Any

import numpy as np

from ..link import Refused
from .channel import distributed, gather
from .combined import Combined
from .division import UNIQUE_NAMES, Division, module_order
from .local import Holdings

log = logging.getLogger("starling")

TOLERANCE = 0.1  # relative distance between the updates of replicas, which rounding alone stays below
NAME_LISTS = ("ignored", "inferred", "copy")  # fields of attach


def combine(holdings: Holdings) -> Combined:
    """Return the model of all ranks, or refuse it at all ranks. This is a collective."""
    own: Any
    try:
        own = holdings.slices()
    except Refused as error:
        own = str(error)
    slices = gather(own)
    for own in slices:
        if isinstance(own, str):
            raise Refused("model", own)
    division = Division(slices)
    description = holdings.model.describe()
    if distributed.get_rank() > 0 and "copy" in description:  # rank 0 cannot see whether a queue here holds samples
        description = {**description, "copy": getattr(holdings.model, "fixed_copies", holdings.model.copies)()}
    descriptions, samples = zip(*gather((description, holdings.samples())))
    if difference := _difference(division, samples, 0):
        if not division.replicated:
            raise Refused("model", f"{difference}: give replicas the same initial values; {UNIQUE_NAMES}")
        if distributed.get_rank() == 0:
            log.warning("%s, and all ranks take the model of rank 0; %s", difference, UNIQUE_NAMES)
    return Combined(holdings, division, _merge(descriptions, division.split))


def check_updates(division: Division, updates: Sequence[Any]) -> None:
    """Refuse ranks that train a common tensor differently. The mesh would receive the work of only one."""
    if difference := _difference(division, updates, TOLERANCE):
        raise Refused(
            "model",
            f"{difference} after a step, but a process group is one peer: if the ranks are replicas, average their "
            f"gradients, as DistributedDataParallel does; {UNIQUE_NAMES}",
        )


def _difference(division: Division, samples: Sequence[dict[str, Any]], tolerance: float) -> str:
    """Name the tensor whose replicas differ most, if the distance over all replicas exceeds the relative tolerance."""
    distances, size = {}, 0.0
    for name, (first, *others) in division.replicas():
        for rank in others:
            a, b = samples[first].get(name, 0), samples[rank].get(name, 0)
            distances[f'"{name}" differs between ranks {first} and {rank}'] = float(np.square(a - b).sum())
            size += float(np.square(a).sum() + np.square(b).sum()) / 2
    return max(distances, key=distances.__getitem__) if sum(distances.values()) > tolerance**2 * size else ""


def _merge(descriptions: Sequence[dict[str, Any]], split: bool) -> dict[str, Any]:
    """Combine the fields of attach."""
    base: dict[str, Any] = {}
    for rank, description in enumerate(descriptions):
        for entry in description.get("base", ()):
            if base.setdefault(entry["name"], entry) != entry:
                raise Refused(
                    "model",
                    f'the frozen "{entry["name"]}" differs between rank {rank} and a lower rank: load the same base at '
                    f"all ranks; {UNIQUE_NAMES}",
                )
    if not split and len(base) == len(descriptions[0].get("base", ())):
        return descriptions[0]
    fields = {
        **descriptions[0],
        **{key: sorted({name for d in descriptions for name in d.get(key, ())}) for key in NAME_LISTS},
        "withholds": any(d.get("withholds") for d in descriptions),
        "base": [base[name] for name in module_order(list(base))],
        # Rank 0 can describe only its own layers.
        "export": False,
        "half_hash": "",
        "packed_hash": "",
    }
    return {key: value for key, value in fields.items() if value}
