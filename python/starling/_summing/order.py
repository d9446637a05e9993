"""Makes a loader read the same batches at all peers, in any epoch and without having read the earlier ones.

The order is the script's own, as long as only its loader draws random numbers between two passes.
"""

from __future__ import annotations

import copy
import random
import zlib
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from itertools import chain, islice
from typing import Any, NamedTuple

import numpy as np
import torch

from .._clock.overhead import overhead
from .._hooks import samplers
from .._session.generators import global_states, seed_host, set_global_states
from ..mesh import Mesh
from . import deferred, portable, ranks, signature

STATELESS = ("torch.", "accelerate.", "transformers.")  # the modules whose samplers depend only on seeds and the epoch


class Start(NamedTuple):
    """The states of the random generators before a pass."""

    epoch: int
    shared: list[Any]  # of the global ones
    own: list[Any]  # of the loader's


class Numbers:
    """Random numbers of a loader's own, which are equal at all peers although their other ones differ."""

    def __init__(self, states: list[Any]) -> None:
        self._states = states
        self._is_drawing = False

    @contextmanager
    def drawing(self) -> Iterator[None]:
        """Give the global generators these states for a time."""
        if self._is_drawing:
            yield
            return
        with overhead:
            others = global_states()
            set_global_states(self._states)
        self._is_drawing = True
        try:
            yield
        finally:
            self._is_drawing = False
            with overhead:
                self._states = global_states()
                set_global_states(others)


class Order:
    """The order of one loader, which may be None. It is a part of the replica, because scripts may have no seed."""

    def __init__(self, mesh: Mesh, loader: Any, before: list[Any] | None) -> None:
        """before holds the global states before the first pass, if Lightning has begun that already."""
        self.generators = mesh.session.generators
        self._loader = loader
        seeds = samplers.generators_of(loader)
        self._own = list(seeds)
        # Lightning does not ask for a batch after the last, for which a sampler would draw from its generator.
        self._stops_at_last = bool(before and self._own)
        own = [(each.manual_seed(seed) if before else each).get_state() for each, seed in seeds.items()]
        self._set_origin(Start(0, self.generators.common_states(before), own))

    def align_ranks(self) -> None:
        """Give all ranks the order of the first, so that they begin their passes together."""
        self.load_state_dict(ranks.from_first(self.state_dict))

    def _set_origin(self, origin: Start) -> None:
        self._origin = self._latest = origin
        self._signatures: dict[int, signature.Signature] = {}
        self.key = zlib.crc32(b"".join(portable.encode(self.state_dict())))  # equal at peers with the same order

    def state_dict(self) -> dict[str, Any]:
        of_python, (kind, words, *rest), of_torch = self._origin.shared
        return {
            "shared": [of_python, (kind, words.tolist(), *rest), torch.from_numpy(of_torch)],
            "own": self._origin.own,
            **({"epoch": self._origin.epoch} if self._origin.epoch else {}),
            **({"stops_at_last": True} if self._stops_at_last else {}),
        }

    def load_state_dict(self, state: dict[str, Any]) -> None:
        of_python, of_numpy, of_torch = state["shared"]
        self._stops_at_last = bool(state.get("stops_at_last"))
        with self._drawing(Start(0, [of_python, of_numpy, of_torch.numpy()], state["own"])):  # this checks them
            self._set_origin(self._now(int(state.get("epoch", 0))))

    def read(self, begin: Callable[[], Iterator[Any]], epoch: int) -> tuple[Iterator[Any], Numbers]:
        """Return the items of an epoch, and the random numbers for reading them. begin starts a pass."""
        start = self._start_of(epoch)
        samplers.share_order(self._loader, epoch)
        if self._is_persistent:  # only its first pass draws a seed for the workers, so that pass is not used
            with self._drawing(self._origin), torch.no_grad():
                samplers.start_workers(self._loader)
        with self.generators.lending():
            self._set(start)
            if self._is_persistent:
                self._seed_workers(epoch)
            samplers.share_order(self._loader, epoch)
            batches = islice(deferred.defer(begin(), self.generators, f"{self.key} {epoch}"), None)
            batch = list(islice(batches, 1))
            seed_host(f"{self.key} {epoch}")  # for the augmentation
            return chain(batch, batches), Numbers(global_states())

    def adopt(self, epoch: int) -> None:
        """Make the order that of a pass which the script is about to begin with its own random numbers."""
        samplers.share_order(self._loader, epoch)
        self._set_origin(self._now(epoch))

    def describe(self, epoch: int) -> signature.Signature:
        """Describe the first samples of an epoch, for a comparison with other peers."""
        if epoch not in self._signatures:
            batches = ranks.interleave(self._first_batches(epoch))
            indexes = list(islice(chain.from_iterable(batches), signature.SAMPLES))
            with self._drawing(self._start_of(epoch)), torch.no_grad():
                self._signatures = {epoch: signature.of_loader(self._loader, indexes)}
        return self._signatures[epoch]

    def ranks_read_alike(self) -> bool:
        """Report whether two ranks begin with the same samples, as they do if they divide layers or sequences."""
        firsts = [repr(batches[0]) for batches in ranks.gather(self._first_batches(0)) if batches]
        return len(set(firsts)) < len(firsts)

    def _first_batches(self, epoch: int) -> list[list[Any]]:
        """Return enough batches of this rank's indexes for a signature."""
        with self._drawing(self._start_of(epoch)), torch.no_grad(), suppress(Exception):  # a sampler may be anything
            return [list(batch) for batch in islice(self._indexes(epoch), signature.SAMPLES)]
        return []

    @property
    def _is_persistent(self) -> bool:
        return bool(getattr(self._loader, "persistent_workers", False))

    def _start_of(self, epoch: int) -> Start:
        """Draw the indexes of all earlier passes."""
        if self._latest.epoch > epoch:
            self._latest = self._origin
        while self._latest.epoch < epoch and self._loader is not None:
            last = self._latest
            with self._drawing(last), torch.no_grad():
                with suppress(Exception):  # as in _first_batches
                    asked = len(self._loader) + (not self._stops_at_last)
                    deque(islice(self._indexes(last.epoch), asked), maxlen=0)
                if random.getstate() == last.shared[0]:  # a data set may use what its sampler does not
                    random.seed(random.getrandbits(32))
                if all(map(np.array_equal, np.random.get_state(), last.shared[1])):
                    np.random.seed(np.random.randint(1 << 31))
                self._latest = self._now(last.epoch + 1)
        return self._latest

    def _indexes(self, epoch: int) -> Iterable[Any]:
        """Return the batches of indexes that a pass would read, without changing a sampler that has a state."""
        self._seed_workers(epoch)
        if isinstance(self._loader.dataset, torch.utils.data.IterableDataset):
            return ()
        samplers.share_order(self._loader, epoch)
        outermost, *inner = samplers.tree(self._loader)
        if not all(type(each).__module__.startswith(STATELESS) for each in (outermost, *inner)):
            outermost = copy.deepcopy(outermost, {id(each): each for each in (self._loader.dataset, *self._own)})
        return zip(outermost) if self._loader.batch_sampler is None else chain(outermost)

    def _seed_workers(self, epoch: int) -> None:
        """Draw the number that a DataLoader draws before its indexes."""
        if epoch == 0 or not self._is_persistent:
            torch.empty((), dtype=torch.int64).random_(generator=getattr(self._loader, "generator", None))

    def _now(self, epoch: int) -> Start:
        return Start(epoch, global_states(), [each.get_state() for each in self._own])

    def _set(self, start: Start) -> None:
        set_global_states(start.shared)
        for generator, state in zip(self._own, start.own):
            generator.set_state(state)

    @contextmanager
    def _drawing(self, start: Start) -> Iterator[None]:
        """Give all generators other states for a time."""
        before = self._now(0)
        with self.generators.lending():
            try:
                self._set(start)
                yield
            finally:
                self._set(before)
