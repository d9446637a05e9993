"""Restores the properties of buffers that averaging breaks."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import torch
from torch import nn
from torch.nn.functional import normalize

from .elements import writable
from .policies import is_plain

TOLERANCE = 0.01  # of a unit vector's length, which BF16 stays within
POWER_ITERATIONS = 100
MAX_CODE = 2  # length of a code after a mix, relative to the longest before
_SUM = re.compile(r"(_avg|_sum|ema_w)$")
_POSITIVE = re.compile(r"(^|[._])(var|variance|std|counts?|size|usage)$", re.IGNORECASE)

Read = Callable[[int], torch.Tensor]


def guards(read: Read, averaged: Mapping[int, str]) -> list[UnitVectors | Signs | Codebooks]:
    """Return the guards of the averaged buffers, which are given by their indexes for read and their names."""
    return [UnitVectors(read, averaged), Signs(read, averaged), Codebooks(read, averaged)]


class UnitVectors:
    """Keeps averaged buffers of unit vectors, such as prototypes, at length 1 for as long as the script does."""

    def __init__(self, read: Read, averaged: Mapping[int, str]) -> None:
        self._read, self._candidates = read, averaged
        self._axes: dict[int, int] = {}
        self._before: dict[int, torch.Tensor] = {}
        self._turns = 0

    def before_turn(self) -> None:
        """Remember the vectors. A script may fill a buffer gradually, so search at turns 1, 2, 4 and so on."""
        self._turns += 1
        if self._turns & (self._turns - 1) == 0:
            self._axes = {i: axis for i in self._candidates if (axis := _unit_axis(self._read(i))) is not None}
        self._before = {i: self._read(i).clone() for i in self._axes}

    def restore(self) -> None:
        """Give each vector that had length 1 before the turn that length again."""
        for i, before in self._before.items():
            t, axis = self._read(i), self._axes[i]
            if t.shape == before.shape:
                length = _lengths(t, axis)
                broken = _is_one(_lengths(before, axis)) & ((length - 1).abs() > TOLERANCE / 100)
                _write(t, torch.where(broken, torch.where(length > 0.1, t / length, before.float()), t.float()))
        self._before = {}


class Signs:
    """Keeps averaged variances and counts from becoming negative, as they may when a recipe extrapolates or rounds."""

    def __init__(self, read: Read, averaged: Mapping[int, str]) -> None:
        self._read = read
        self._indexes = [i for i, name in averaged.items() if _POSITIVE.search(name)]
        self._before: dict[int, torch.Tensor] = {}

    def before_turn(self) -> None:
        """Remember the values."""
        self._before = {i: self._read(i).clone() for i in self._indexes}

    def restore(self) -> None:
        """Undo the changes that have crossed zero."""
        for i, before in self._before.items():
            t = self._read(i)
            _write(t, torch.where((t < 0) & (before >= 0).all(), before, t))
        self._before = {}


class Codebooks:
    """Keeps the codes of a vector quantiser near the data.

    Such a layer divides a moving sum by a moving count. If a mix changes the sum of an unused code but not yet its
    count, as an exchange of fragments may, the quotient is huge.
    """

    def __init__(self, read: Read, averaged: Mapping[int, str]) -> None:
        self._read = read
        self._pairs = [
            (i, j, axis)
            for i, count in averaged.items()
            if count.endswith("cluster_size")
            for j, total in averaged.items()
            if _SUM.search(total) and total.rpartition(".")[0] == count.rpartition(".")[0]
            for axis in _other_axis(read(j).shape, read(i).shape)
        ]
        self._radii: list[Any] = []

    def before_turn(self) -> None:
        """Remember the length of the longest code that is in use."""
        self._radii = []
        for i, j, axis in self._pairs:
            counts, lengths = self._read(i).float(), _lengths(self._read(j), axis).squeeze(axis)
            self._radii.append((lengths / counts).masked_fill(counts <= counts.mean() / 4, 0).max())

    def restore(self) -> None:
        """Raise the count of each code that would be much longer."""
        for (i, j, axis), radius in zip(self._pairs, self._radii):
            counts, least = self._read(i), _lengths(self._read(j), axis).squeeze(axis) / (MAX_CODE * radius)
            _write(counts, torch.where((radius > 0) & (counts < least), least, counts.float()))
        self._radii = []


def _write(t: torch.Tensor, value: torch.Tensor) -> None:
    t, value = writable(t, value)
    t.copy_(value)


def _other_axis(shape: torch.Size, without: torch.Size) -> list[int]:
    """Return the last axis by which two shapes differ, if there is one."""
    return [axis for axis in range(len(shape)) if shape[:axis] + shape[axis + 1 :] == without][-1:]


def _lengths(t: Any, axis: int) -> Any:
    return t.float().norm(dim=axis, keepdim=True)


def _is_one(length: Any) -> Any:
    return (length - 1).abs() < TOLERANCE


def _unit_axis(t: torch.Tensor) -> int | None:
    """Return the axis along which all vectors of t have length 1, except those that are still zero."""
    for axis in sorted({t.dim() - 1, 1, 0} & set(range(t.dim())), reverse=True):
        length = _lengths(t, axis)
        if t.shape[axis] > 1 and length.any() and (_is_one(length) | (length == 0)).all():
            return axis
    return None


def update_spectral_norms(module: nn.Module) -> None:
    """Fit the singular vectors of spectral_norm to the weights. Only a forward pass in training would do so."""
    with torch.no_grad():
        for matrix, u, v in _spectral_norms(module):
            matrix, right = matrix.float(), v.float()
            for _ in range(POWER_ITERATIONS):
                left = normalize(matrix @ right, dim=0)
                right = normalize(left @ matrix, dim=0)
            if left.any():
                u.data.copy_(left)
                v.data.copy_(right)


def _spectral_norms(module: nn.Module) -> Iterator[tuple[Any, Any, Any]]:
    """Yield each normalised weight as a matrix, with its two vectors."""
    for m in module.modules():
        for hook in m._forward_pre_hooks.values():
            if type(hook).__name__ == "SpectralNorm" and hasattr(hook, "reshape_weight_to_matrix"):
                weight, u, v = (getattr(m, f"{vars(hook)['name']}_{end}") for end in ("orig", "u", "v"))
                if is_plain(weight):
                    yield hook.reshape_weight_to_matrix(weight), u, v
        if isinstance(m, nn.utils.parametrize.ParametrizationList) and is_plain(weight := getattr(m, "original", None)):
            steps: list[Any] = list(m)
            for i, step in enumerate(steps):
                if type(step).__name__ == "_SpectralNorm" and hasattr(step, "_u"):
                    for earlier in steps[:i]:
                        weight = earlier(weight)
                    yield step._reshape_weight_to_matrix(weight), step._u, step._v
                    break
