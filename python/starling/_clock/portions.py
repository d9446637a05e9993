"""This peer's part of a batch that the peers share."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from . import slowdown


class Portion(NamedTuple):
    """A range of the equal parts of one batch."""

    first: int = 0
    size: int = 1
    of: int = 1
    noise: float = 1.0  # the norm of its gradient over that of the whole batch
    rows: bool = False  # the parts are rows
    inexact: bool = False  # the model is not the average of all peers' last steps

    @classmethod
    def read(cls, fields: Mapping[str, Any]) -> Portion:
        """Return the portion in a message of the agent."""
        flags = fields.get("rows", False), fields.get("inexact", False)
        return cls(fields["first"], fields["count"], fields["of"], fields["noise"], *flags)

    def among(self, parts: int, epoch: int) -> list[int]:
        """Return this peer's indexes in a batch with another number of parts. Every peer takes at least one.

        The indexes move on with each epoch, so that a peer with unshuffled data of its own sees them all.
        """
        start = self.first * parts // self.of
        stop = max((self.first + self.size) * parts // self.of, start + 1)
        shift = epoch * parts // self.of
        return sorted((index + shift) % parts for index in range(start, stop))


class Layout(NamedTuple):
    """The full batch of a script's step."""

    micro_batches: int
    rows: int = 0  # in all of them; 0 if unknown
    splits: bool = False  # the loop can train some of the rows of a micro-batch


class Batch:
    """What this peer trains in one step, and how long that takes."""

    def __init__(self, layout: Layout, portion: Portion | None, count: int, epoch: int, trained: Sequence[Any]) -> None:
        """count is the number of its micro-batches, which may be short. trained holds the model's parameters."""
        self._layout = layout
        self.splits = layout.splits
        self._trained = trained
        self._whole = portion is None
        portion = portion or Portion()
        self.grain = layout.rows // layout.micro_batches if portion.rows and layout.splits else 1
        parts = portion.among(count * self.grain, epoch)
        self.own: dict[int, list[int]] = {}  # this peer's micro-batches, each with its indexes among the grain parts
        for part in parts:
            self.own.setdefault(part // self.grain, []).append(part % self.grain)
        self.weight = count * self.grain / len(parts)  # makes a sum over the portion estimate that over the batch
        self.noise = portion.noise if self.divided else 1.0
        self._began: float | None = None
        self._timed = 0  # micro-batches
        self._work = 0.0

    @property
    def divided(self) -> bool:
        """Whether other peers train a part of the batch."""
        return self.weight != 1

    def share_of(self, index: int) -> float:
        """Return the fraction of the rows of one of its micro-batches that this peer has."""
        return len(self.own[index]) / self.grain

    def begin_work(self) -> None:
        """Start the timer for one of this peer's micro-batches."""
        self._began = time.perf_counter() if self.divided else None

    def end_work(self) -> None:
        """Stop the timer if it runs."""
        if self._began is None:
            return
        self._timed += 1
        if self._timed == len(self.own):  # waits for the device, as the exchange after this step would
            self._trained[0].detach().flatten()[:1].cpu()
        self._work += time.perf_counter() - self._began
        self._began = None

    def scale_gradients(self) -> None:
        """Give the accumulated gradients the norm of a whole batch's, before the script clips them.

        Clipping and the optimizer's statistics then work as on one machine. rates.Gain restores the length of the step.
        """
        for parameter in self._trained if self.divided else ():
            if parameter.grad is not None:
                parameter.grad.mul_(self.weight / self.noise)

    def fields(self) -> dict[str, Any]:
        """Describe the batch for a step message."""
        return {**self._layout._asdict(), "whole": self._whole, "work": self._work * slowdown.factor()}
