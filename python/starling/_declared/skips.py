"""Finds out whether a loop skips batches because they are divided, as one does that wants only full batches."""

from __future__ import annotations

from .._refusal import refuse
from . import refusals
from .passes import Portion


class Skips:
    """A loop that leaves several divided batches untrained gets whole ones. If it trains the first, it is refused.

    If it skips those too, it has a reason of its own, such as a limit on the batches of an epoch.
    """

    def __init__(self) -> None:
        self._allowed = refusals.PATIENCE
        self._divided = 0  # batches since the loop last trained a divided one
        self._size = 0  # of the largest of those
        self._trials = 0  # whole batches that have followed, except short ones
        self._has_accepted = False

    @property
    def rejects_all(self) -> bool:
        """Whether the loop has had divided batches, and has trained none."""
        return self._divided > 0 and not self._has_accepted

    def allow(self, batches: int) -> None:
        """Note that the loop may read further batches before it trains any of them."""
        self._allowed += batches

    def admits(self, portion: Portion) -> bool:
        """Report whether the loop should get a portion, and not the whole batch."""
        if not portion.is_divided:
            return True
        if self._divided >= self._allowed:
            self._trials += portion.of >= self._size
            return False
        self._divided += 1
        self._size = max(self._size, portion.of)
        return True

    def differentiate(self, portion: Portion, ahead: int) -> None:
        """Take note of a backward pass. ahead is as in Pass."""
        if not portion.is_divided and 0 < self._trials <= 1 + ahead:
            refuse(refusals.FULL_BATCHES)
        self._has_accepted |= portion.is_divided
        if portion.is_divided or self._trials:
            self._divided = self._size = self._trials = 0
