"""Gives a Hugging Face Trainer the figures of a whole batch, of which this peer has trained a portion."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Any

from ..._hooks.trainer import Overrides, overriding
from ..._summing.batch import Piece
from ..._summing.figures import Figures, is_figure
from ..._summing.step import SharedStep

TOKENS = "_total_train_tokens"  # trl counts them in compute_loss


def metrics_of(trainer: Any) -> dict[str, list[Any]]:
    """Return the lists to which trl adds a value for each micro-batch, and whose means it logs."""
    metrics = getattr(trainer, "_metrics", None)
    train = metrics.get("train") if isinstance(metrics, dict) else None
    return train if isinstance(train, dict) and all(isinstance(each, list) for each in train.values()) else {}


class Logs:
    """The tokens and metrics of shared steps."""

    def __init__(self, trainer: Any, overrides: Overrides) -> None:
        self._trainer = trainer
        self._tokens = 0  # before the step
        self._task_tokens = 0
        self._figures = Figures()
        self._lengths: dict[str, int] = {}  # of the lists of metrics, before the step
        if hasattr(trainer.model, "num_parameters"):
            self._count_parameters = cache(trainer.model.num_parameters)
            overrides.wrap("floating_point_ops", self._count_operations)

    def _count_operations(self, count: Callable[..., Any], inputs: Any) -> Any:
        """Spare the Trainer a walk through the model for each micro-batch, including those of the other peers."""
        with overriding(self._trainer.model, "num_parameters", lambda _, *a, **k: self._count_parameters(*a, **k)):
            return count(inputs)

    def begin(self, step: SharedStep) -> None:
        """Begin the work of a step."""
        self._tokens = getattr(self._trainer, TOKENS, 0)
        self._lengths = {name: len(values) for name, values in metrics_of(self._trainer).items()}
        self._figures.begin(step.batch)
        step.tally = self._tally

    def take_metrics(self, pieces: list[Piece], weight: float) -> None:
        """Take the metrics and tokens of one call at all ranks. weight sums the pieces' shares of their labels."""
        taken = {}
        for name, values in metrics_of(self._trainer).items():
            if name != "num_tokens" and len(values) == self._lengths.get(name, 0) + 1 and is_figure(values[-1]):
                taken[name] = values.pop() * (weight / sum(piece.share for piece in pieces))
        for piece in pieces:
            self._figures.add(piece, taken)
        if hasattr(self._trainer, TOKENS):
            self._task_tokens += getattr(self._trainer, TOKENS) - self._tokens
            setattr(self._trainer, TOKENS, self._tokens)

    def _tally(self) -> list[float]:
        tokens, self._task_tokens = self._task_tokens, 0
        return [tokens, *self._figures.tally()]

    def end(self, step: SharedStep) -> float:
        """Give the trainer the tokens and metrics of the batch, and return its loss."""
        metrics = metrics_of(self._trainer)
        for name, values in self._figures.end(step.tallies[1:]).items():
            metrics.setdefault(name, []).extend(values)
        if hasattr(self._trainer, TOKENS) and step.tallies:
            tokens = self._tokens + round(step.tallies[0])
            setattr(self._trainer, TOKENS, tokens)
            metrics["num_tokens"] = [tokens]
        return sum(step.losses)
