"""Makes the peers train every sample of a DataLoader between them, although each takes only a part of the steps.

A pass still yields each sample once. Only its order changes, and only after a training step has followed one of its
batches, so evaluations and lone peers keep the script's order.
"""

from __future__ import annotations

import math
import sys
import weakref
import zlib
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from itertools import chain, islice, repeat
from typing import Any

import numpy as np
import torch
from torch.utils import data

from .._checks.splits import ROWS, first_rows
from .._clock.limits import whole_passes
from .._hooks import samplers, source
from ..mesh import Mesh
from .parts import Parts
from .sharding import views_of

SHUFFLERS = ("RandomSampler", "SeedableRandomSampler", "SubsetRandomSampler")


class TrainingSet:
    """The samples that a batch sampler draws."""

    repeats = 1  # how often it yields each batch in a row

    def __init__(self, loader: Any, batches: Any) -> None:
        sampler = batches.sampler
        self._dataset = loader.dataset
        self.samples = len(sampler)
        self.batches = len(batches)
        self.batch_size: int = batches.batch_size
        self.shuffled = type(sampler).__name__ in SHUFFLERS
        self.units = self.samples if self.shuffled else self.batches
        self._subset = np.unique(sampler.indices) if isinstance(sampler, data.SubsetRandomSampler) else None
        distinct = len(self._dataset if self._subset is None else self._subset)
        self.reads_all = self.samples == distinct and not getattr(sampler, "replacement", False)
        if not self.shuffled:  # drop_last then always drops the same ones
            self.samples = min(self.samples, self.batches * self.batch_size)
        # The rows of an unshuffled loader may belong to those of another sequence.
        in_order = type(sampler) is data.SequentialSampler and not source.is_zipping()
        self.orderable = self.reads_all and (self.shuffled or in_order)
        # The batches that are drawn before the script gets them. The loaders of accelerate read one more.
        self.ahead: int = loader.num_workers * (loader.prefetch_factor or 0) + ("accelerate" in sys.modules)

    def key(self) -> int:
        """Return a checksum of the units. Of a dataset that loads its rows on demand, it covers only their number."""
        key = zlib.crc32(f"{self.samples} {self.shuffled or self.batch_size}".encode())
        dataset = self._dataset
        subsets = [] if self._subset is None else [self._subset]
        with suppress(Exception):  # a dataset may be anything, and training must not fail here
            while isinstance(dataset, data.Subset):
                subsets.append(np.asarray(dataset.indices))
                dataset = dataset.dataset
            for indexes in subsets:
                key = zlib.crc32(indexes.astype("<i8").tobytes(), key)
            key = zlib.crc32(_stored_rows(dataset), key)
        return key

    def units_of(self, batch: list[int]) -> Any:
        """Return the units in a batch of indexes."""
        if not self.shuffled:
            return np.array([batch[0] // self.batch_size])
        return np.array(batch) if self._subset is None else np.searchsorted(self._subset, batch)

    def batches_of(self, units: Iterator[int]) -> Iterator[list[int]]:
        """Yield the batches of indexes that hold a sequence of units."""
        size = self.batch_size
        if not self.shuffled:
            yield from (list(range(unit * size, min((unit + 1) * size, self.samples))) for unit in units)
        while batch := list(islice(units, size)):
            yield batch if self._subset is None else self._subset[batch].tolist()


class Prompts(TrainingSet):
    """The samples of trl's RepeatSampler, with which GRPO and RLOO generate several completions for each prompt."""

    def __init__(self, loader: Any, batches: Any) -> None:
        super().__init__(loader, batches)
        self._sampler = sampler = batches.sampler
        self.samples = self.units = len(loader.dataset)
        self.repeats = sampler.repeat_count
        self.shuffled = self.reads_all = True
        self.orderable = sampler.shuffle and self.batch_size == sampler.batch_size * sampler.mini_repeat_count

    def units_of(self, batch: list[int]) -> Any:
        return np.unique(batch)

    def batches_of(self, units: Iterator[int]) -> Iterator[list[int]]:
        while prompts := list(islice(units, self._sampler.batch_size)):
            yield from repeat(np.repeat(prompts, self._sampler.mini_repeat_count).tolist(), self.repeats)


def _stored_rows(dataset: Any) -> bytes:
    """Return the first rows of a dataset, or of those of its attributes that have a numeric row for each sample."""
    if isinstance(dataset, data.TensorDataset) or hasattr(dataset, "with_format"):
        return first_rows(dataset)
    rows = b""
    for column in dataset, *getattr(dataset, "__dict__", {}).values():
        with suppress(TypeError, ValueError, RuntimeError):  # it is not numeric
            if isinstance(column, (torch.Tensor, np.ndarray)) and len(column) == len(dataset):
                first = column[:ROWS] if isinstance(column, torch.Tensor) else torch.tensor(column[:ROWS])
                rows += first_rows(data.TensorDataset(first))
    return rows


class Pass:
    """One iteration over a batch sampler."""

    def __init__(self, training_set: TrainingSet, sampler: Any, original: Iterator[list[int]]) -> None:
        self.training_set = training_set
        self.sampler = sampler
        self.batches = original
        self.left = training_set.batches
        self.untrained: deque[Any] = deque()  # the units of each batch that has been drawn but not trained
        self.drawn = np.zeros(training_set.units, bool)
        self.ordered = False


class Coverage:
    """Follows the loaders of one mesh."""

    def __init__(self, mesh: Mesh) -> None:
        self._mesh = mesh
        self._sets: weakref.WeakKeyDictionary[Any, TrainingSet] = weakref.WeakKeyDictionary()  # by batch sampler
        self._draws: dict[Pass, int] = {}  # batches since the last step
        self._pass: Pass | None = None  # from which the script trains
        self._per_step = 0  # of its batches; 0 until it is known
        self._parts: Parts | None = None
        self._key = 0  # of those
        self._salt = 0  # on that key; see separate

    def begin_loader(self, loader: Any) -> None:
        """Note that the script begins to iterate over a loader."""
        batches = next((each for each in samplers.chain(loader) if type(each) is data.BatchSampler), None)
        has_indexes = hasattr(loader.dataset, "__len__") and not isinstance(loader.dataset, data.IterableDataset)
        if batches is not None and has_indexes and hasattr(batches.sampler, "__len__") and not [*views_of(loader)]:
            kind = Prompts if hasattr(batches.sampler, "mini_repeat_count") else TrainingSet
            self._sets[batches] = kind(loader, batches)

    def draw(self, sampler: Any, original: Iterator[list[int]]) -> Iterator[list[int]]:
        """Yield the batches of one pass over a batch sampler."""
        training_set = self._sets.get(sampler)
        if training_set is None or not training_set.reads_all:
            yield from original
            return
        this = Pass(training_set, sampler, original)
        while (batch := next(this.batches, None)) is not None:
            this.left -= 1
            self._draws[this] = self._draws.get(this, 0) + 1
            if training_set.orderable:
                this.untrained.append(training_set.units_of(batch))
                this.drawn[this.untrained[-1]] = True
            yield batch

    def separate(self) -> None:
        """Count only this peer's own samples, because the same index means another one at other peers."""
        if not self._salt:
            self._salt = zlib.crc32(self._mesh.peer.encode()) | 1
            self._key ^= self._salt

    def abandon(self) -> None:
        """Note that the script leaves its pass, and will not train what it has drawn since its last step."""
        for each in self._draws:
            each.untrained.clear()
        self._draws = {}

    def step(self) -> dict[str, Any]:
        """Count a training step, and return the fields for its message."""
        draws, self._draws = self._draws, {}
        unfinished = [each for each in draws if each.left > 0]
        if len(unfinished) == 1:  # the batches of several loaders may belong together
            self._continue(unfinished[0], draws[unfinished[0]])
        this, clock = self._pass, self._mesh.session.clock
        if this is None or not self._per_step:
            return {}
        training_set = this.training_set
        steps = training_set.batches * max(clock.stride, 1) // self._per_step
        if self._parts is None or not training_set.orderable:
            if clock.length >= steps > 0:
                clock.limit(whole_passes(clock.length / steps))
            return {}
        self._mark(this, len(this.untrained) - training_set.ahead if this in draws else self._per_step)
        if self._mesh.session.shares and not this.left and (clock.step + 1) * self._per_step >= training_set.batches:
            self._mark(this, len(this.untrained))  # the loader has had nothing to read ahead
        seen = math.floor(self._parts.seen * training_set.samples / training_set.units)
        sizes = {
            "samples": training_set.samples,
            "seen": seen,
            "steps": math.ceil(steps * clock.unit.scale),
            "parts": self._parts.count,
        }
        return {"epoch": {**sizes, "missing": {"key": self._key, "bits": self._parts.missing}}}

    def after_turn(self) -> None:
        """Take note of what the other peers have trained, and order the rest of the pass once there are any."""
        mesh, this, clock = self._mesh, self._pass, self._mesh.session.clock
        if this is None or self._parts is None or not this.training_set.orderable:
            return
        if clock.missing.get("key") == self._key:
            self._parts.keep_missing(clock.missing["bits"])
        has_company = 0 < len(mesh.data.shards) < mesh.data.of
        if has_company and clock.skips and not this.ordered and not hasattr(this.sampler, samplers.COMMON):
            random = np.random.default_rng([mesh.session.steps, *mesh.peer.encode()])
            groups = self._parts.order(np.flatnonzero(~this.drawn), mesh.data.shards[0], mesh.data.of, random)
            ordered = this.training_set.batches_of(map(int, chain.from_iterable(groups)))
            repeated = islice(this.batches, this.left % this.training_set.repeats)  # of the last batch
            this.batches = islice(chain(repeated, ordered), this.left)
            this.ordered = True

    def _continue(self, this: Pass, draws: int) -> None:
        if this is self._pass:
            self._per_step = min(self._per_step or draws, draws)  # a peer that shares batches may skip some
            return
        previous, self._pass = self._pass, this
        if previous is not None and not previous.left:
            self._mark(previous, len(previous.untrained))
        training_set = this.training_set
        key = training_set.key() ^ self._salt
        if self._parts is None or key != self._key:
            self._key = key
            self._per_step = 0
            self._parts = Parts(training_set.units, key ^ self._mesh.seed % 2**32 if training_set.shuffled else None)
        resumes = previous is None and self._mesh.session.steps > 0 and not hasattr(this.sampler, samplers.COMMON)
        if resumes:  # a trainer has skipped as many batches as it had trained, but not the same
            this.untrained.clear()
            this.drawn[:] = False

    def _mark(self, this: Pass, batches: int) -> None:
        for _ in range(min(batches, len(this.untrained))):
            if self._parts is not None:
                self._parts.mark(this.untrained.popleft())
