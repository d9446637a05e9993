"""Makes a LightningModule log the values of all micro-batches of a shared step."""

from __future__ import annotations

from contextlib import AbstractContextManager
from typing import Any

import torch

from ..._hooks.trainer import overriding
from ..._summing.batch import Piece
from ..._summing.figures import Figures, is_figure
from ..._summing.step import SharedStep

MEANS = ("mean", torch.mean)
SUMS = ("sum", torch.sum)


class Logs:
    """Holds back what training_step logs until the peers have summed it."""

    def __init__(self, module: Any) -> None:
        self._module = module
        self._figures = Figures()
        self._reductions: tuple[Any, ...] = ()
        self._held: dict[str, Any] = {}  # the values of the current piece
        self._calls: dict[str, Any] = {}  # each logs a value under its name, with the script's further arguments
        self._losses: set[str] = set()  # the names of the loss, which the peers sum whatever else they log

    def begin(self, step: SharedStep) -> None:
        """Begin a step."""
        self._figures.begin(step.batch)
        self._losses = set()
        self._reductions = MEANS if step.batch.layout.splits else MEANS + SUMS  # a figure of some rows is a mean
        step.tally = self._figures.tally

    def holding(self) -> AbstractContextManager[Any]:
        """Return the context for a call of training_step."""
        self._held = {}
        return overriding(self._module, "log", self._hold)

    def _hold(self, log: Any, name: str, value: Any, *args: Any, **options: Any) -> None:
        if options.get("reduce_fx", "mean") in self._reductions and is_figure(value) and name not in self._held:
            self._calls[name] = lambda value: log(name, value, *args, **options)
            self._held[name] = value.detach() if isinstance(value, torch.Tensor) else value
        else:
            log(name, value, *args, **options)

    def add(self, piece: Piece, loss: Any) -> None:
        """Record what that call has logged. It may have returned no loss."""
        self._losses |= {name for name, value in self._held.items() if loss is not None and _is_same(value, loss)}
        self._figures.add(piece, self._held)

    def end(self, step: SharedStep, losses: list[Any]) -> None:
        """Log a value for each micro-batch, as training_step would on one machine."""
        figures = self._figures.end(step.tallies) | dict.fromkeys(self._losses, losses)
        for name, values in figures.items():
            for value in values:
                self._calls[name](value)


def _is_same(value: Any, loss: Any) -> bool:
    """Report whether a logged value is the loss itself, detached or as a number."""
    if isinstance(value, torch.Tensor):
        return bool(value.data_ptr() == loss.data_ptr())
    return isinstance(value, float) and value == loss.item() != 0
