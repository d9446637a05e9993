"""Checksums of a PyTorch script's data, which agents compare to detect equal batches and unequal splits."""

from __future__ import annotations

import zlib
from contextlib import suppress
from typing import Any

import torch

from .._devices.late import Late
from .._hooks import dynamo
from ..state import State
from .splits import Split
from .watch import sample

WINDOW = 4  # consecutive batches in one fingerprint
STARTS = {1, *(4**i for i in range(2, 9))}  # steps of this process after which a window begins


class Fingerprints:
    """The fingerprints that go with step messages."""

    def __init__(self, module: Any, state: State, late: Late | None = None) -> None:
        self.batches = Batches(module, late)
        self.datasets: list[Any] = []  # a trainer's training and evaluation sets
        self._state = state
        self._split: Split | None = None

    def step(self) -> dict[str, int]:
        """Count a step, and return the fields for its message."""
        fields = {"batches": self.batches.step()}
        if self._split is None:
            self._split = Split(self.datasets)
            if self._split.fingerprint:
                self._state.add(**{"data split": self._split})
                fields["split"] = self._split.fingerprint
        return {name: value for name, value in fields.items() if value}


class Batches:
    """Samples the input of the model's first layer in a few steps."""

    def __init__(self, module: Any, late: Late | None = None) -> None:
        self._late = late or Late(None)
        self._fingerprint = 0  # of a complete window, until step returns it
        self._layers = {id(m) for m in module.modules() if m._parameters}
        self._steps = 0
        self._inputs: dict[int, Any] = {}
        self._hook: Any = None

    def step(self) -> int:
        """Count a step. Return the fingerprint of a window once it is complete and on the host, and otherwise 0."""
        self._steps += 1
        if self._steps in STARTS and not dynamo.compiles():  # a hook would make it compile again
            # A hook on the model itself would be copied and pickled with it.
            self._hook = torch.nn.modules.module.register_module_forward_pre_hook(self._record)
        if self._steps - WINDOW in STARTS:
            inputs, self._inputs = list(self._inputs.values()), {}
            self.close()
            if inputs:
                flat = torch.cat([t.to(inputs[0].device) for t in inputs])
                self._late.tensor("batches", flat, lambda host: self._hash(host.split([len(t) for t in inputs])))
        fingerprint, self._fingerprint = self._fingerprint, 0
        return fingerprint

    def _hash(self, samples: Any) -> None:
        inputs = [t.numpy().tobytes() for t in samples]
        if len(set(inputs)) > 1:  # a constant input, such as positions, says nothing about the data
            self._fingerprint = zlib.crc32(b"".join(inputs))

    def discard(self) -> None:
        """Give the current window no fingerprint."""
        self.close()
        self._inputs = {}

    def close(self) -> None:
        """End the current window."""
        if self._hook is not None:
            self._hook.remove()

    def _record(self, layer: Any, inputs: Any) -> None:
        if self._steps not in self._inputs and id(layer) in self._layers and torch.is_grad_enabled():
            with suppress(Exception):  # the input may be anything, and training must not fail here
                self._inputs[self._steps] = sample(inputs[0]).float()
