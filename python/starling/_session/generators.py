"""Gives each peer its own random numbers while it trains.

Before and after training the global generators follow the script's seed, so that all peers make the same data splits.
"""

from __future__ import annotations

import logging
import pickle
import random
import secrets
import sys
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from typing import Any

import numpy as np

from .._checks.watch import ModuleWatch, is_private
from .member import Member

log = logging.getLogger("starling")

SEEDS = "_starling_seeds"  # the module with which starling run has seeded the global generators

_in_common: list[None] = []  # has an item for each context of in_common


@contextmanager
def in_common() -> Iterator[None]:
    """Let the meshes that are created inside leave the script's random numbers alone, and so equal at all peers."""
    _in_common.append(None)
    try:
        yield
    finally:
        _in_common.pop()


def global_states(of_torch: bool = True) -> list[Any]:
    """Return the states of the global generators on the host."""
    states = [random.getstate(), np.random.get_state()]
    return [*states, sys.modules["torch"].get_rng_state().numpy()] if of_torch else states


def set_global_states(states: list[Any]) -> None:
    """Restore a result of global_states, with PyTorch's."""
    torch = sys.modules["torch"]
    random.setstate(states[0])
    np.random.set_state(states[1])
    torch.set_rng_state(torch.from_numpy(states[2]))


def seed_host(label: str) -> int:
    """Seed those generators, and return PyTorch's seed."""
    seeds = [zlib.crc32(f"{label} {name}".encode()) for name in ("python", "numpy", "torch")]
    random.seed(seeds[0])
    np.random.seed(seeds[1])
    sys.modules["torch"].default_generator.manual_seed(seeds[2])
    return seeds[2]


def seed_device(device: Any, seed: int) -> None:
    """Seed PyTorch's generator on one device other than the CPU."""
    backend = getattr(sys.modules["torch"], device.type)
    with backend.device(device) if hasattr(backend, "device") else nullcontext():
        backend.manual_seed(seed)


class Generators:
    """The global generators of Python, NumPy and PyTorch, and those of the model's devices."""

    def __init__(self, mesh: Member) -> None:
        self._mesh = mesh
        self._torch: Any = sys.modules.get("torch")
        self._joined = pickle.dumps(global_states(self._torch is not None))
        self._common: list[Any] | None = None  # the states when training began
        self._common_devices: list[tuple[Any, Any]] = []
        self._seed = 0
        self._lent = False
        self._are_scripts = True
        if not _in_common:
            self.take_over()

    def follow_script(self) -> bool:
        """Have the effect of in_common from now on, and report whether the random numbers are still the script's."""
        self._are_scripts = self._common is None
        return self._are_scripts

    def take_over(self) -> None:
        """End the effect of in_common."""
        self._are_scripts = False
        if SEEDS in sys.modules:
            sys.modules[SEEDS].end()

    def separate(self) -> None:
        """Reseed when training begins, and again if the script has set a seed since."""
        if self._lent or self._are_scripts:
            return
        if self._common is None:
            self._common, self._common_devices = global_states(self._torch is not None), self._device_states()
        elif self._torch is None or self._torch.initial_seed() == self._seed:
            return
        # Each seed derives from the generator's own, so that ranks with equal seeds still agree.
        sources = random.getrandbits(32), np.random.bytes(4), self._torch and self._torch.initial_seed()
        steps = self._mesh.session.steps
        peer = self._mesh.peer
        if is_private(self._mesh.session.watch):  # the other members could otherwise reproduce the noise
            peer += secrets.token_hex()
        seeds = [zlib.crc32(f"{source!r} {peer} {steps}".encode()) for source in sources]
        random.seed(seeds[0])
        np.random.seed(seeds[1])
        if self._torch is not None:
            self._seed, devices = seeds[2], self._device_states()
            self._torch.manual_seed(self._seed)
            for device, state in devices:  # ranks may have seeded their devices differently
                seed_device(device, zlib.crc32(state.numpy().tobytes(), self._seed))

    def seed(self, label: str) -> None:
        """Give all generators states that depend only on a label, and so may be those of other peers."""
        if self._are_scripts:
            return
        self.separate()
        self._seed = seed_host(label)
        for device, _ in self._common_devices:
            seed_device(device, self._seed)

    def checksum(self) -> int:
        """Return a number that changes when PyTorch draws a random number, on the host or on a device."""
        states = [self._torch.get_rng_state(), *(state for _, state in self._device_states())]
        return zlib.crc32(b"".join(state.numpy().tobytes() for state in states)) | 1

    @contextmanager
    def lending(self) -> Iterator[None]:
        """Let the caller set the generators on the host, and restore them afterwards."""
        self.separate()
        states, was_lent = global_states(), self._lent
        self._lent = True
        try:
            yield
        finally:
            self._lent = was_lent
            set_global_states(states)

    def common_states(self, states: list[Any] | None) -> list[Any]:
        """Return states that other peers are likely to have: the script's if it has seeds, and otherwise the run's."""
        states = states or self._common or global_states()
        if SEEDS in sys.modules:
            return states
        current = global_states()
        set_global_states(states)
        is_seeded = self._seeded()
        seed_host(str(self._mesh.seed))
        of_run = global_states()
        set_global_states(current)
        return [*of_run[:2], states[2]] if is_seeded else of_run

    def step(self) -> None:
        """Separate at the latest after the first step."""
        if (
            self._common is None
            and not self._are_scripts
            and self._seeded()
            and pickle.dumps(global_states(self._torch is not None)) != self._joined
        ):
            log.warning(
                "peers with equal seeds drew the same random numbers for the first step; from here on each has its own"
            )
        self.separate()

    def restore(self) -> None:
        """Return to the sequence of the script's seed."""
        common, self._common = self._common, None
        if common is None or (self._torch is not None and self._torch.initial_seed() != self._seed):
            return
        random.setstate(common[0])
        np.random.set_state(common[1])
        if self._torch is not None:
            state = self._torch.from_numpy(common[2])
            self._torch.manual_seed(self._torch.Generator().set_state(state).initial_seed())  # for all devices
            self._torch.set_rng_state(state)
        for device, state in self._common_devices:
            with suppress(RuntimeError):  # a device that has failed must not hide the script's error
                getattr(self._torch, device.type).set_rng_state(state, device)

    def _seeded(self) -> bool:
        """Guess whether the script set seeds. PyTorch's automatic seed has more than 32 bits."""
        return self._torch is None or bool(self._torch.initial_seed() < 1 << 32)

    def _device_states(self) -> list[tuple[Any, Any]]:
        """Return the devices of the model, each with the state of its generator."""
        watch = self._mesh.session.watch
        devices = {p.device for p in watch.parts()} if isinstance(watch, ModuleWatch) else set()
        backends: Any = (
            (device, getattr(self._torch, device.type, None)) for device in devices if device.type != "cpu"
        )
        return [(device, each.get_rng_state(device)) for device, each in backends if hasattr(each, "get_rng_state")]
