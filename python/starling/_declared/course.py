"""Gives all peers the same learning rates, and notices if they read other batches.

A loop may choose either by the loss of its own rows.
"""

from __future__ import annotations

import logging
import math
from array import array
from collections.abc import Callable, Iterator
from typing import Any

from .._devices.settings import assign
from .._summing.vector import EXACT_INTEGERS, TALLIES

log = logging.getLogger("starling")

TERMS = 3  # in float32 that add up to a rate; a rounded one would give the models other bits
MAX_GROUPS = (TALLIES - 1) // TERMS


def _terms(rate: float) -> Iterator[float]:
    for _ in range(TERMS):
        term = array("f", [rate])[0]
        yield term
        rate -= term


class Course:
    """The peer with the first row of a step adds its figures to the sum, and the others add none."""

    def __init__(self, optimizers: Callable[[], list[Any]]) -> None:
        self._optimizers = optimizers
        self._batch = 1  # never 0, which a sum without the first row has
        self._has_warned = False

    def count_batch(self) -> None:
        """Note that the loop has read a batch for training."""
        self._batch = self._batch % EXACT_INTEGERS + 1

    def figures(self) -> list[float]:
        """Return the number of this peer's batch, and its learning rates."""
        return [self._batch, *(term for group in self._groups() for term in _terms(float(group["lr"])))]

    def follow(self, figures: list[float]) -> None:
        """Take the rates from the figures of a sum, if it has any."""
        if not any(figures):
            return
        batch, *terms = figures
        for i, group in enumerate(self._groups()):
            rate = sum(terms[i * TERMS : (i + 1) * TERMS])
            if 0 < rate < math.inf and rate != float(group["lr"]):
                assign(group, "lr", rate)
        if batch != self._batch and not self._has_warned:
            self._has_warned = True
            log.warning(
                "the peers' loops have skipped different batches, so their steps are no longer those of one machine, "
                "and they may not end together: remove such samples from the data set, or give them no weight"
            )

    def _groups(self) -> list[dict[str, Any]]:
        groups = [group for each in self._optimizers() for group in each.param_groups]
        return [group for group in groups if group.get("lr") is not None][:MAX_GROUPS]
