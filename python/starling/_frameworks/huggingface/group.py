"""Trains a peer's tasks on all ranks of a Hugging Face Trainer. Each rank has all micro-batches of the step."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from ..._summing import ranks
from ..._summing.batch import Piece
from ..._summing.step import SharedStep
from .layouts import Replicated
from .logs import Logs
from .rows import Rows, Train


def spread(task: list[Piece], count: int, is_divisible: Callable[[Piece], bool]) -> list[Piece]:
    """Cut the last pieces of a task, so that count ranks all have work in its last round."""
    left = len(task) % count
    pieces = task[: len(task) - left]
    for piece in task[len(task) - left :]:
        size = len(piece.parts)
        cuts = min(count // left, size) if is_divisible(piece) else 1
        pieces += [piece._replace(parts=piece.parts[i * size // cuts : (i + 1) * size // cuts]) for i in range(cuts)]
    return pieces


class Group:
    """All ranks call the model equally often, because its passes and a trainer's metrics contain collectives."""

    def __init__(self, layout: Replicated, rows: Rows, logs: Logs) -> None:
        self._layout = layout
        self._rows = rows
        self._logs = logs

    def train_task(self, train: Train, step: SharedStep) -> None:
        """Train the current task of a step."""
        rows = self._rows
        task = [piece for piece in step.task if rows.has(piece)]
        wanted = spread(task, ranks.count(), lambda piece: step.batch.layout.splits and rows.has_rows(piece))
        rows.prepare(partial(self.train_alike, train), wanted)
        step.begin_work(*step.task)
        pieces = [rows.feasible(asked) for asked in task]
        for asked, piece in zip(task, pieces):
            step.substitute(asked, piece, all_do=rows.is_whole_everywhere(asked))
        calls = spread([piece for piece in pieces if piece.parts], ranks.count(), rows.may_divide)
        self._train_calls(train, step, [piece for piece in calls if rows.has_weight(piece)])
        step.end_work()

    def deliver(self) -> None:
        """Give the optimizer the sum."""
        self._layout.deliver()

    def _train_calls(self, train: Train, step: SharedStep, calls: list[Piece]) -> None:
        losses = []
        for first in range(0, len(calls), ranks.count()):
            together = calls[first : first + ranks.count()]
            own = together[ranks.own() % len(together)]
            step.seed(own)
            with self._layout.calling(float(ranks.own() < len(together)), is_last=together[-1] is calls[-1]):
                losses.append(self._rows.train(train, own))
            self._logs.take_metrics(together, sum(map(self._rows.share_of_labels, together)))
        self._layout.holders.collect()
        for piece, loss in zip(calls, ranks.interleave([loss.cpu() for loss in losses])):
            step.record(piece, loss)

    def train_alike(self, train: Train, inputs: Any) -> Any:
        """Run one pass of a trial or an audit, in which all ranks have the same inputs."""
        with self._layout.calling(1 / ranks.count(), is_last=True):
            loss = train(inputs)
        self._layout.holders.collect()
        return loss
