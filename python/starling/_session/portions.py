"""This peer's part of a batch that the peers share."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple


class Portion(NamedTuple):
    """A range of the micro-batches of one step."""

    first: int = 0
    size: int = 1
    of: int = 1
    noise: float = 1.0  # the norm of its gradient over that of the whole batch

    @classmethod
    def read(cls, fields: Mapping[str, Any]) -> Portion:
        """Return the portion in a message of the agent."""
        return cls(fields["first"], fields["count"], fields["of"], fields["noise"])

    def among(self, micro_batches: int) -> range:
        """Return this peer's indexes in a batch, which may be short. Every peer takes at least one."""
        start = self.first * micro_batches // self.of
        stop = (self.first + self.size) * micro_batches // self.of
        return range(start, min(max(stop, start + 1), micro_batches))

    def weight(self, micro_batches: int) -> float:
        """Return the factor with which a sum over the portion estimates the sum over the batch."""
        return micro_batches / len(self.among(micro_batches))

    def scale_gradients(self, parameters: Iterable[Any], micro_batches: int) -> None:
        """Give the accumulated gradients the norm of a whole batch's, before the script clips them.

        Clipping and the optimizer's statistics then work as on one machine. rates.Gain restores the length of the step.
        """
        factor = self.weight(micro_batches) / self.noise
        if factor != 1:
            for parameter in parameters:
                if parameter.grad is not None:
                    parameter.grad.mul_(factor)
