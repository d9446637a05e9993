"""The rows of one micro-batch of a Hugging Face Trainer, with their lengths and their weights in its loss."""

from __future__ import annotations

from collections.abc import MutableMapping, Sequence
from copy import copy
from enum import Enum, auto
from functools import cached_property
from typing import Any

import torch

from ..._loops.sharing import select_rows
from ..._summing.fingerprint import IGNORED

MIN_WIDTH = 2  # a language model needs a token to predict
ALIGNMENT = 8  # tokens; kernels in half precision are quickest for its multiples
COARSE_STEP = 64  # tokens


class Weighting(Enum):
    """The ways in which a loss may combine its rows."""

    ROWS = auto()  # a mean over them, or a sum that is divided by the tokens of the whole step
    LABELS = auto()  # a mean over the labels that are not ignored
    SHIFTED_LABELS = auto()  # the same without the first of each row
    SUM = auto()


def trimmed_width(length: int, width: int, rows: int) -> int:
    """Round the length of a row up to one of a few sizes. Its micro-batch has a width and some rows.

    Some devices compile a graph for each shape, and keep it. A call may have any number of its micro-batch's rows, so
    the sizes are further apart if there are many.
    """
    if rows <= 2:
        step = max(_power_of_two(length) // 8, ALIGNMENT if length > 2 * ALIGNMENT else 1)  # or short rows save nothing
    else:
        step = max(_power_of_two(length) // 4, ALIGNMENT)
    if rows > 4:
        step = max(step, min(_power_of_two(width) // 4, COARSE_STEP))
    return min(-(-length // step) * step, width)


def _power_of_two(least: int) -> int:
    return 1 << (least - 1).bit_length()


class MicroBatch:
    """The inputs of one call of training_step, which should have size rows."""

    def __init__(self, inputs: Any, size: int) -> None:
        self.inputs = inputs
        self.size = size
        items = inputs.items() if isinstance(inputs, MutableMapping) else ()
        self._fields = {name: each for name, each in items if not isinstance(each, (type(None), int, float, str))}

    @cached_property
    def is_divisible(self) -> bool:
        """Whether all fields have rows, except for plain options."""
        return bool(self._fields) and select_rows(self._fields, [], self.size) is not None

    @property
    def width(self) -> int:
        """The tokens in a row, with its padding, or 0 if there are none."""
        tokens = self._matrix("input_ids")
        return 0 if tokens is None else -(-int(tokens.numel()) // self.size)

    @cached_property
    def lengths(self) -> list[int]:
        """The tokens in each row up to its trailing padding."""
        mask, labels = self._matrix("attention_mask"), self._matrix("labels")
        if mask is None or not self.is_divisible or not 0 < self.width == mask.shape[1]:
            return [self.width] * self.size
        used = mask != 0
        if labels is not None and labels.shape == mask.shape:
            used |= labels != IGNORED
        ends = (used * torch.arange(1, self.width + 1, device=used.device)).amax(1)
        return [min(max(end, MIN_WIDTH), self.width) for end in ends.tolist()]

    @cached_property
    def trimmed(self) -> list[int]:
        """The width at which each row is trained if padding is dropped."""
        width = self.width
        return [trimmed_width(length, width, self.size) for length in self.lengths]

    def select(self, rows: Sequence[int], trims: bool) -> Any:
        """Return the inputs of some rows. With trims, they have the trimmed width of the longest."""
        width = max(self.trimmed[row] for row in rows) if trims else self.width
        selected = copy(self.inputs)
        for name, field in select_rows(self._fields, list(rows), self.size).items():
            has_tokens = getattr(field, "shape", None) == (len(rows), self.width)
            selected[name] = field[:, :width].contiguous() if has_tokens else field
        return selected

    def weight(self, rows: Sequence[int], weighting: Weighting) -> float:
        """Return the factor on the loss of some rows."""
        if weighting is Weighting.SUM:
            return 1.0
        counts = self._counts.get(weighting, [])
        return sum(counts[row] for row in rows) / sum(counts) if any(counts) else len(rows) / self.size

    @cached_property
    def trial_parts(self) -> list[list[int]]:
        """A division into parts that differ as much as the rows do. One has a single row."""
        rows = sorted(range(self.size), key=lambda row: (self._targets[row], self.lengths[row]))
        half = self.size // 2
        return [part for part in (rows[:1], rows[1:half], rows[half:]) if part]

    @cached_property
    def traits(self) -> set[str]:
        """What a trial with this micro-batch would put to the test."""
        holds = {
            "padding": any(max(self.trimmed[row] for row in part) < self.width for part in self.trial_parts),
            "unequal lengths": len(set(self.lengths)) > 1,
            "unequal targets": len(set(self._targets)) > 1,
            "a row without targets": 0 in self._counts.get(Weighting.SHIFTED_LABELS, ()) or IGNORED in self._targets,
        }
        wide = [name for name, field in self._fields.items() if getattr(field, "shape", ()) == (self.size, self.width)]
        return {f"fields {sorted(self._fields)} {sorted(wide)}", *(trait for trait in holds if holds[trait])}

    @cached_property
    def _counts(self) -> dict[Weighting, list[int]]:
        labels = self._matrix("labels")
        if labels is None:
            return {}
        counted = labels != IGNORED
        return {Weighting.LABELS: counted.sum(1).tolist(), Weighting.SHIFTED_LABELS: counted[:, 1:].sum(1).tolist()}

    @cached_property
    def _targets(self) -> list[Any]:
        """The class of each row, or the number of its labels."""
        labels: Any = self._fields.get("labels")
        if getattr(labels, "ndim", 0) == 1:
            return list(labels.tolist())
        return self._counts.get(Weighting.LABELS, [0] * self.size)

    def _matrix(self, name: str) -> Any:
        field = self._fields.get(name)
        return field if getattr(field, "ndim", 0) == 2 else None
