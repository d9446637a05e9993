"""Puts the tensors of a whole call together from those of its pieces."""

from __future__ import annotations

import math
from collections.abc import Sequence
from enum import Enum, auto
from typing import Any, NamedTuple

import torch

PROPORTION = 1e-3  # by which the shares of two terms of a loss may differ; a count may be in half precision


class Unfit(Exception):
    """The pieces of a call do not make up its whole, so it must run undivided this time."""


class Kind(Enum):
    """How a tensor follows from those of the pieces."""

    ROWS = auto()  # they are concatenated
    SUM = auto()
    MEAN = auto()  # weighted by their denominators
    SAME = auto()  # it does not depend on the rows


class Part(NamedTuple):
    """One tensor of a piece."""

    rows: range
    shape: tuple[int, ...]
    value: Any  # or None if it has not travelled
    denominators: list[float]  # of a mean


class Joint(NamedTuple):
    """The rule for one tensor."""

    kind: Kind
    dim: int = 0  # of the rows

    def shape(self, parts: Sequence[Part]) -> tuple[int, ...]:
        """Return the shape of the whole."""
        first = list(parts[0].shape)
        if self.kind is not Kind.ROWS:
            expected = [first] * len(parts)
        elif self.dim < len(first):
            before, each, after = first[: self.dim], first[self.dim] // len(parts[0].rows), first[self.dim + 1 :]
            expected = [[*before, each * len(part.rows), *after] for part in parts]
            first[self.dim] = each * sum(len(part.rows) for part in parts)
        else:
            raise Unfit
        if [list(part.shape) for part in parts] != expected:
            raise Unfit
        return tuple(first)

    def join(self, parts: Sequence[Part]) -> Any:
        """Return the whole as a new tensor."""
        self.shape(parts)
        values = [part.value for part in parts]
        if any(value is None for value in values):
            raise Unfit
        if self.kind is Kind.ROWS:
            return torch.cat(values, self.dim)
        if self.kind is Kind.SAME:
            if not all(torch.allclose(values[0], value, rtol=PROPORTION, atol=0) for value in values[1:]):
                raise Unfit
            return values[0].clone()
        if self.kind is Kind.SUM or len(parts) == 1:
            return sum(values[1:], values[0].clone())
        return sum(value * share for value, share in zip(values, _shares(parts)) if share)

    def cut(self, gradient: Any, part: Part, rows: int, total: float) -> Any:
        """Return the gradient of a part, or None for zero. The whole has some rows, and a mean a total denominator."""
        if self.kind is Kind.ROWS:
            each = gradient.shape[self.dim] // rows
            return gradient.narrow(self.dim, part.rows.start * each, len(part.rows) * each)
        if self.kind is Kind.SUM or len(part.rows) == rows:
            return gradient
        share = len(part.rows) / rows if self.kind is Kind.SAME else part.denominators[0] / total
        return gradient * share if share else None


def _shares(parts: Sequence[Part]) -> list[float]:
    """Return the weight of each part in a mean. A loss with several terms must give all the same."""
    if len({len(part.denominators) for part in parts}) > 1 or not parts[0].denominators:
        raise Unfit
    terms = list(zip(*(part.denominators for part in parts)))
    if not all(0 < abs(sum(counts)) < math.inf for counts in terms):
        raise Unfit
    first, *others = ([count / sum(counts) for count in counts] for counts in terms)
    if any(abs(a - b) > PROPORTION * a for other in others for a, b in zip(first, other)):
        raise Unfit
    if any(share and part.value == 0 for share, part in zip(first, parts)):  # its count of 0 may have been clamped
        raise Unfit
    return first
