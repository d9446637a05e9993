"""Divides the rows of a Hugging Face Trainer's micro-batches, as far as trials show that to be right."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any

from ..._hooks.trainer import Overrides
from ..._loops.sharing import fresh
from ..._summing.batch import Batch, Layout, Piece
from ..._summing.step import SharedStep
from ..._summing.traces import shape_of
from .losses import Losses, Shape
from .micro_batch import MicroBatch, Weighting
from .trial import Outcome, Trial, silenced

MAX_SIZED_ROWS = 1024  # these two are limits of the agent
MAX_TOKENS = 1 << 20
# A loss may gain a term during the run, so trials are repeated at this step, and whenever the steps have quadrupled.
FIRST_REPEAT = 64

Train = Callable[[Any], Any]  # runs training_step


class Rows:
    """The rows of one call of train.

    A trial runs when a task first needs one, so a job pays for it only if rows would shorten its steps. All peers try
    the same micro-batch. If one cannot be divided, the piece with its first row stands for all of it.
    """

    def __init__(self, trainer: Any, overrides: Overrides, declared: bool | None, holders: list[Any]) -> None:
        """declared is the script's share_rows. The holders get the gradients."""
        self._trainer = trainer
        self._holders = holders
        self._declared = declared
        self._outcome = Outcome(trims=declared is None and not trainer.args.torch_compile)  # other shapes recompile
        self._tried: set[str] = set()  # traits
        self._losses = Losses()
        self._shapes: list[Shape] | None = None  # of the losses of the current passes, if they are wanted
        self._age = 0
        self._batches: list[MicroBatch] = []
        self._was_divisible = False
        self._has_divided = False  # the current task has pieces that need trials
        self._share = 1.0  # of its micro-batch's rows that the model gets
        self._weight = 1.0  # of their loss
        if declared is not False:
            overrides.wrap("compute_loss", self._compute_loss)

    @property
    def obstacle(self) -> str:
        """Why rows cannot be divided, or an empty string."""
        return self._outcome.obstacle

    def begin(self, batch: Batch, micro_batches: list[Any], ends_epoch: bool) -> None:
        """Take the micro-batches of a step."""
        self._batches = [MicroBatch(each, batch.layout.grain) for each in micro_batches]
        self._losses.begin_step()
        self._was_divisible = self._was_divisible or any(each.is_divisible for each in self._batches)
        if self._batches and not self._was_divisible and not ends_epoch:
            self._outcome = Outcome("its micro-batches have fields that are not tensors of rows")
        age = ((batch.number // FIRST_REPEAT).bit_length() + 1) // 2
        if age != self._age:
            self._age = age
            self._tried.clear()

    def sizes(self, layout: Layout, micro_batches: list[Any]) -> dict[str, list[int]] | None:
        """Return the tokens of each part for the agent, or None if they are unknown."""
        batches = [MicroBatch(each, layout.grain) for each in micro_batches]
        padded = [each.width for each in batches for _ in range(each.size)]
        if not padded or layout.parts > MAX_SIZED_ROWS or not all(0 < width <= MAX_TOKENS for width in padded):
            return None
        trimmed = [width for each in batches for width in each.trimmed] if self._outcome.trims else padded
        absent = [0] * (layout.parts - len(padded))
        return {"padded": padded + absent, "trimmed": trimmed + absent}

    def prepare(self, train: Train, task: list[Piece]) -> None:
        """Run the trials that a task needs."""
        self._has_divided = not self._declared and not all(piece.is_whole for piece in task)
        if not self._has_divided:
            return
        while not self.obstacle and (untried := list(filter(self._needs_trial, range(len(self._batches))))):
            self._try(train, max(untried, key=self._worth_of))

    def _needs_trial(self, number: int) -> bool:
        batch, losses = self._batches[number], self._losses
        may_divide = batch.is_divisible and number not in losses.whole
        return may_divide and (losses.is_new(number) or not self._is_tried(batch))

    def _worth_of(self, number: int) -> tuple[int, int]:
        return len(self._batches[number].traits - self._tried), -self._batches[number].width

    def _try(self, train: Train, number: int) -> None:
        batch = self._batches[number]
        with self._noting() as shapes:
            outcome = Trial(self._trainer, self._holders, partial(self._train_rows, train), batch).run(self._outcome)
        if outcome is None:
            self._losses.whole.update(filter(self._needs_trial, range(len(self._batches))))
        elif not outcome.obstacle:
            self._outcome = outcome
            self._tried |= batch.traits
            self._losses.accept(number, shapes)
        elif not self._losses.reject(number, shapes):
            self._outcome = outcome

    @contextmanager
    def _noting(self) -> Iterator[list[Shape]]:
        self._shapes = []
        try:
            yield self._shapes
        finally:
            self._shapes = None

    def confirm(self) -> bool:
        """Report whether trials cover all losses of a task. Otherwise it must be prepared and trained again."""
        return self._losses.confirm(self._has_divided)

    def audit(self, train: Train, step: SharedStep) -> None:
        """Repeat the first row of the step or, if that gives no gradient, its first micro-batch.

        The piece must not depend on a trial. A faulty peer may fail that, and its sample could then not be compared.
        """
        batch = self._batches[0]
        runs: dict[str, Callable[[], Any]] = {}
        has_rows = self._declared is not False and batch.size > 1 and batch.is_divisible
        if has_rows and not self._trainer.args.torch_compile:
            runs["row"] = partial(self._train_first_row, train)
        runs["micro-batch"] = lambda: train(fresh(batch.inputs))
        inputs = [each.inputs for each in self._batches]  # the loss is divided by the labels of them all
        with silenced(self._trainer):
            step.audit(runs, inputs, [self._trainer, self._trainer.state])

    def _train_first_row(self, train: Train) -> Any:
        """Give the row its weight in the step, which is the same at a host with other micro-batches.

        Return its loss, or 0 if it fails. No trial has shown that the script can train a single row.
        """
        batch = self._batches[0]
        copies = max(self._trainer.args.n_gpu, 1)  # DataParallel needs a row for each device
        with suppress(Exception):
            return self._train_rows(train, batch.select([0] * copies, trims=False), copies / batch.size, 1 / batch.size)
        return 0.0

    def has(self, piece: Piece) -> bool:
        """Report whether the step has the micro-batch of a piece. A loader may end sooner than it says."""
        return piece.number < len(self._batches)

    def may_divide(self, piece: Piece) -> bool:
        """Report whether any rows of a piece can be trained by themselves."""
        batch = self._batches[piece.number]
        is_ruled_out = self.obstacle or not batch.is_divisible or piece.number in self._losses.whole
        return not is_ruled_out and bool(self._declared or self._is_tried(batch))

    def has_rows(self, piece: Piece) -> bool:
        """Report whether only a trial could keep the micro-batch of a piece from being divided."""
        return self._batches[piece.number].is_divisible

    def is_whole_everywhere(self, piece: Piece) -> bool:
        """Report whether all peers are known to keep the micro-batch of a piece whole."""
        return not self.has_rows(piece) or piece.number in self._losses.known

    def feasible(self, piece: Piece) -> Piece:
        """Return what this peer trains for a piece. That may be no rows."""
        if piece.is_whole:
            return piece
        if self.may_divide(piece):
            return piece._replace(trims=piece.trims and self._outcome.trims and "padding" in self._tried)
        return Piece(piece.number, range(piece.of if 0 in piece.parts else 0), piece.of)

    def has_weight(self, piece: Piece) -> bool:
        """Report whether a feasible piece counts in the loss of its batch."""
        batch = self._batches[piece.number]
        return piece.is_whole or bool(piece.parts and batch.weight(piece.parts, self._outcome.weighting))

    def train(self, train: Train, piece: Piece) -> Any:
        """Train a feasible piece, and return its loss."""
        batch = self._batches[piece.number]
        if piece.is_whole:
            return train(fresh(batch.inputs))
        weight = batch.weight(piece.parts, self._outcome.weighting)
        with self._noting() as shapes:
            loss = self._train_rows(train, batch.select(piece.parts, piece.trims), piece.share, weight)
        self._losses.note(piece.number, shapes)
        return loss

    def share_of_labels(self, piece: Piece) -> float:
        """Return the weight of a feasible piece in a mean over the labels of its micro-batch."""
        return 1.0 if piece.share == 1 else self._batches[piece.number].weight(piece.parts, Weighting.SHIFTED_LABELS)

    def _is_tried(self, batch: MicroBatch) -> bool:
        return batch.traits <= self._tried

    def _train_rows(self, train: Train, inputs: Any, share: float, weight: float | None = None) -> Any:
        self._share = share
        self._weight = share if weight is None else weight
        try:
            return train(inputs)
        finally:
            self._share = self._weight = 1.0

    def _compute_loss(self, compute: Callable[..., Any], *args: Any, **options: Any) -> Any:
        """Scale the loss of some rows. For a sum that is divided by the step's tokens, the two factors cancel."""
        if self._share != 1 and options.get("num_items_in_batch") is not None:
            options["num_items_in_batch"] = options["num_items_in_batch"] * self._share
        loss = compute(*args, **options)
        if self._shapes is not None:
            self._shapes.append(shape_of(loss))
        return loss if self._weight == 1 else loss * self._weight
