"""Checksums of a PyTorch script's data, which agents compare to detect equal batches and unequal splits."""

from __future__ import annotations

import zlib
from contextlib import suppress
from typing import Any

import torch

from .._hooks import dynamo
from ..state import State
from .splits import Split
from .watch import sample

WINDOW = 4  # consecutive batches in one fingerprint
STARTS = {1, *(4**i for i in range(2, 9))}  # steps of this process after which a window begins


class Fingerprints:
    """The fingerprints that go with step messages."""

    def __init__(self, module: Any, state: State) -> None:
        self.batches = Batches(module)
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

    def __init__(self, module: Any) -> None:
        self._layers = {id(m) for m in module.modules() if m._parameters}
        self._steps = 0
        self._inputs: dict[int, bytes] = {}
        self._hook: Any = None

    def step(self) -> int:
        """Count a step. Return a fingerprint if it completes a window, and otherwise 0."""
        self._steps += 1
        if self._steps in STARTS and not dynamo.compiles():  # a hook would make it compile again
            # A hook on the model itself would be copied and pickled with it.
            self._hook = torch.nn.modules.module.register_module_forward_pre_hook(self._record)
        if self._steps - WINDOW not in STARTS:
            return 0
        inputs, self._inputs = list(self._inputs.values()), {}
        self.close()
        # A constant input, such as positions, says nothing about the data.
        return zlib.crc32(b"".join(inputs)) if len(set(inputs)) > 1 else 0

    def close(self) -> None:
        """End the current window."""
        if self._hook is not None:
            self._hook.remove()

    def _record(self, layer: Any, inputs: Any) -> None:
        if self._steps not in self._inputs and id(layer) in self._layers and torch.is_grad_enabled():
            with suppress(Exception):  # the input may be anything, and training must not fail here
                self._inputs[self._steps] = sample(inputs[0]).float().cpu().numpy().tobytes()
