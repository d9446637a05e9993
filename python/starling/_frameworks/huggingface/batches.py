"""Makes a Hugging Face Trainer train only this peer's portion of each batch."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, cycle, islice
from typing import Any

import torch

from ..._clock import rates
from ..._hooks.trainer import Overrides
from ..._loops import sharing
from ..._summing.order import Pass
from ..._summing.sharing import Sharing
from ..._summing.step import Batch, Layout, Piece, SharedStep, Step
from ...mesh import Mesh
from .. import callbacks
from .logs import Logs


def obstacle(trainer: Any, loader: Any, mesh: Mesh) -> str:
    """Return why a Trainer cannot share its micro-batches, or an empty string."""
    if not hasattr(trainer, "get_batch_samples"):
        return "that needs transformers 4.46 or later"
    if any(hasattr(trainer.args, name) for name in ("steps_per_generation", "num_generations")):
        return "its trainer generates completions for several micro-batches at once"
    return sharing.obstacle(mesh, loader)


def _padded(batches: Iterable[Any], wanted: int) -> Iterator[Any]:
    """Repeat some micro-batches. After skipped steps, a short batch may come where the Trainer counts on a full one."""
    return map(sharing.fresh, islice(cycle(batches), wanted))


class TrainerBatches:
    """The batches of one call of train.

    The Trainer still reads every micro-batch, so its counts of tokens, steps and epochs are those of one machine. Only
    the computation is skipped. All peers read the script's order, except while the agent asks for whole batches.
    """

    def __init__(
        self, mesh: Mesh, trainer: Any, overrides: Overrides, loader: Any, layout: Layout, resumed: int
    ) -> None:
        """resumed is the step of the Trainer's own checkpoint, up to which it skips batches itself."""
        self._mesh, self._trainer, self._loader = mesh, trainer, loader
        self._layout = layout._replace(eager=False)
        self._size = layout.micro_batches
        self._per_epoch = math.ceil(len(loader) / self._size)
        self._sharing = Sharing(mesh, loader, lambda: [trainer.optimizer])
        self._sharing.open()
        self._logs = self._sharing.replica.parts["logs"] = Logs(trainer, overrides)
        if scaler := getattr(trainer.optimizer, "scaler", None):
            self._sharing.replica.parts["scaler"] = scaler
        if rates.follows_loss(trainer.lr_scheduler):
            self._sharing.replica.parts["scheduler"] = trainer.lr_scheduler
        self._step: Step | None = None
        self._order: int | None = self._sharing.order.key  # None: this peer's own
        self._resumed = resumed if resumed % self._per_epoch and not trainer.args.ignore_data_skip else 0
        self._common: Pass | None = None  # over the script's order, once that has begun
        self._next = 0  # the step whose batch it yields next
        self._epoch = 0  # that it reads
        self._pass: Iterator[Any] | None = None  # replaces the Trainer's iterator for the rest of its pass
        self._batches: list[Any] = []  # of the current step
        self._calls = 0  # of training_step that are left in it; 0 if each is passed on
        overrides.wrap("get_batch_samples", self._read)
        overrides.wrap("training_step", self._train)
        self._factor = 1.0  # on the loss of the current micro-batch
        self._selected = False  # that factor is also the share of its rows that the model gets
        if layout.splits:
            overrides.wrap("compute_loss", self._compute_loss)

    @property
    def common_order(self) -> bool:
        """Whether the Trainer reads the same batches as those of the other peers."""
        return self._order is not None

    def begin_pass(self) -> None:
        """Prepare for a new iterator of the Trainer."""
        self._common = self._pass = None

    def _read(self, read: Callable[..., Any], iterator: Iterator[Any], wanted: int, *args: Any, **options: Any) -> Any:
        number = int(self._trainer.state.global_step)
        epoch, index = divmod(number, self._per_epoch)
        if self._step is None or self._step.batch.number != number:  # else the last pass has ended before it
            if hasattr(self._trainer.optimizer, "train"):  # Schedule-Free has other parameters after an evaluation
                self._trainer.optimizer.train()
            length = min(self._size, len(self._loader) - index * self._size)
            self._step = self._sharing.begin(Batch(self._layout, number, epoch, length))
        step = self._step
        order = self._sharing.order.key if step.common else None
        if order != self._order or self._resumed and epoch != self._resumed // self._per_epoch:
            self._change_order(order, number)
        if not step.common:
            self._calls = 0
            return read(_padded(islice(self._pass or iterator, wanted), wanted), wanted, *args, **options)
        if self._common is not None and epoch > self._epoch:
            return [], None
        taken = self._take(self._pass or iterator, step.batch)
        self._batches, items = read(iter(taken), step.batch.length, *args, **options)
        if len(self._batches) == wanted and not isinstance(step, SharedStep):
            self._calls = 0
            return self._batches, items
        self._calls = wanted
        return list(_padded(self._batches, wanted)), items

    def _change_order(self, order: int | None, step: int) -> None:
        self._order = order
        self._common = None
        self._resumed = 0
        if order is None:
            callbacks.separate(self._loader, self._mesh, step)
        self._pass = chain(self._loader)  # begins with its first batch, after _take has set the order

    def _take(self, iterator: Iterator[Any], batch: Batch) -> list[Any]:
        """Return the micro-batches of a step in the script's order."""
        if self._common is None:
            self._next, self._resumed = self._resumed or batch.epoch * self._per_epoch, 0
            self._epoch = batch.epoch
            self._common = self._sharing.order.read(lambda: iterator, batch.epoch)
        skipped = max(batch.number - self._next, 0) * self._size
        self._next = batch.number + 1
        return self._common.take(skipped, batch.length)

    def _train(self, train: Callable[..., Any], model: Any, inputs: Any, *args: Any, **options: Any) -> Any:
        """Do all the work of a step in its last call, which the Trainer follows with the clipping."""
        trainer, step = self._trainer, self._step
        if not self._calls or step is None:
            return train(model, inputs, *args, **options)
        self._calls -= 1
        total = torch.zeros((), device=trainer.args.device)
        if self._calls:
            return total
        trainer.current_gradient_accumulation_steps = len(self._batches)
        pieces = (each for each in step.pieces() if each.number < len(self._batches))
        if not isinstance(step, SharedStep):
            return sum((train(model, self._select(piece), *args, **options) for piece in pieces), total)
        self._logs.begin(step)
        if not step.task:  # as training_step would
            model.train()
        for piece in pieces:
            step.record(piece, train(model, self._select(piece), *args, **options))
            self._logs.take_metrics(piece)
            self._logs.count_tokens(counts=self._selected or not piece.parts.start)
            self._factor = 1.0
        return total.fill_(self._logs.end(step))

    def _select(self, piece: Piece) -> Any:
        """Return the rows of a piece, or all if they cannot be divided, and make the loss count for its share."""
        inputs = sharing.fresh(self._batches[piece.number])
        rows = sharing.own_rows(inputs, piece)
        self._factor = piece.share
        self._selected = rows is not inputs
        return rows

    def _compute_loss(self, compute: Callable[..., Any], *args: Any, **options: Any) -> Any:
        """Scale a mean over some rows. For a sum that is divided by the step's tokens, the two factors cancel."""
        if self._factor == 1:
            return compute(*args, **options)
        if self._selected and options.get("num_items_in_batch") is not None:
            options["num_items_in_batch"] = options["num_items_in_batch"] * self._factor
        return compute(*args, **options) * self._factor
