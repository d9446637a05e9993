"""Compares the fixed tensors of a model that a joining peer or a restarted script does not receive."""

from __future__ import annotations

import hashlib
import logging
from collections.abc import Callable, Iterator
from typing import Any

import torch
from torch import nn

from .policies import is_plain, is_statistic
from .pretrained import plain_name

log = logging.getLogger("starling")

STEPS = 4  # that must leave a tensor alone before it is compared
SAMPLE = 1024  # elements
PROJECTIONS = 4
TOLERANCE = 0.05  # relative to the sample's norm; another device or precision stays within it


class Sketches:
    """Summarises each such tensor in a few numbers, and warns if those of the trained model differ.

    These tensors are plain attributes, complex buffers, and buffers that the first forward pass creates. Copying them
    would be unsafe, because they may as well hold a peer's own data.
    """

    def __init__(self, module: nn.Module, is_handled: Callable[[str], bool]) -> None:
        """is_handled reports whether a tensor is copied, or has a policy that excludes it."""
        self._module, self._is_handled = module, is_handled
        self._steps = 0
        self._expected: dict[str, tuple[torch.Tensor, str]] = {}  # sketches, each with its source
        self.fixed = self._take()

    def __bool__(self) -> bool:
        return any(not self._is_handled(name) for name, _ in candidates(self._module))

    def expect(self, name: str, sketch: torch.Tensor, source: str) -> None:
        """Take note of the sketch of a donor or a checkpoint."""
        self._expected[name] = sketch, source

    def step(self) -> None:
        """Drop the tensors that training changes, and then compare the others."""
        self._steps += 1
        if self._steps == 1:
            self.fixed = self._take()
        elif self.fixed and self._steps & (self._steps - 1) == 0:
            now = self._take()
            self.fixed = {name: old for name, old in self.fixed.items() if name in now and now[name].equal(old)}
        if self._expected and self._steps >= STEPS:
            self._compare()

    def _compare(self) -> None:
        expected, self._expected = self._expected, {}
        names = [name for name in self.fixed if name in expected and _differ(self.fixed[name], expected[name][0])]
        if names:
            log.warning(
                'the fixed tensor "%s"%s has other values here than in the model of %s, and is not copied: if the '
                'script draws it at random, make it a buffer in __init__ or set a seed; otherwise pass '
                'policies={"%s": "keep"}',
                names[0], f" (and {len(names) - 1} more)" * (len(names) > 1), expected[names[0]][1], names[0],
            )  # fmt: skip

    def _take(self) -> dict[str, torch.Tensor]:
        found = ((name, t) for name, t in candidates(self._module) if _has_values(t) and not self._is_handled(name))
        return {name: _sketch(t) for name, t in found}


def candidates(module: nn.Module) -> Iterator[tuple[str, Any]]:
    """List the tensors that are plain attributes, and all buffers, also those that are None."""
    for prefix, owner in module.named_modules():
        if type(owner).__module__.startswith(("torch.", "transformers", "diffusers.", "peft.")) and prefix:
            continue  # these libraries derive such tensors from parameters or from a configuration
        attributes = [(key, t) for key, t in vars(owner).items() if isinstance(t, torch.Tensor)]
        for key, t in *attributes, *owner._buffers.items():
            if not is_statistic(key) and not (t is not None and t.requires_grad):
                yield plain_name(f"{prefix}.{key}" if prefix else key), t


def _has_values(t: Any) -> bool:
    return is_plain(t) and not t.is_nested and t.numel() > 1


def _sketch(t: Any) -> torch.Tensor:
    """Return the size of a tensor, and the norm and a few projections of a sample."""
    values = t.reshape(-1)[:: t.numel() // SAMPLE | 1].cpu()
    values = torch.view_as_real(values.resolve_conj()) if t.is_complex() else values
    values = values.flatten().double().nan_to_num(0, 0, 0)
    bits = hashlib.shake_128().digest(PROJECTIONS * len(values))  # the same with any version of PyTorch
    signs = torch.frombuffer(bytearray(bits), dtype=torch.int8).view(PROJECTIONS, -1).sign().double()
    return torch.cat([values.new_tensor([t.numel(), values.norm()]), signs @ values])


def _differ(a: torch.Tensor, b: torch.Tensor) -> bool:
    """Compare two sketches. Tensors of different sizes are caches, or belong to the data."""
    return a.shape == b.shape and bool(a[0] == b[0] and (a - b).abs().max() > TOLERANCE * a[1])
