"""Makes a Hugging Face Trainer train only this peer's portion of each batch."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Iterator
from copy import copy
from itertools import chain, cycle, islice
from typing import Any

import torch

from ..._clock.portions import Batch, Layout
from ..._hooks import samplers
from ..._hooks.trainer import Overrides
from ..._loops import sharing
from ...mesh import Mesh
from .. import callbacks


def obstacle(trainer: Any, loader: Any, mesh: Mesh) -> str:
    """Return why a Trainer cannot share its micro-batches, or an empty string."""
    if not hasattr(trainer, "get_batch_samples"):
        return "that needs transformers 4.46 or later"
    if any(hasattr(trainer.args, name) for name in ("steps_per_generation", "num_generations")):
        return "its trainer generates completions for several micro-batches at once"
    return sharing.obstacle(mesh, loader)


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
        self._clock = mesh.session.clock
        self._layout = layout
        self._size = layout.micro_batches
        self._per_epoch = math.ceil(len(loader) / self._size)
        self.common_order = self._clock.portion is not None
        self._resumed = resumed if resumed % self._per_epoch and not trainer.args.ignore_data_skip else 0
        self._next: int | None = None  # the step whose batch the iterator yields next; None before a pass has begun
        self._epoch = 0  # that the iterator reads
        self._own_pass: Iterator[Any] | None = None  # replaces the Trainer's iterator for the rest of its pass
        self._count = self._index = 0  # of the micro-batches in the current step
        overrides.wrap("get_batch_samples", self._read)
        overrides.wrap("training_step", self._train)
        overrides.wrap("floating_point_ops", self._count_operations)
        self._factor = 1.0  # on the loss of the current micro-batch
        self._selected = False  # that factor is also the share of its rows that the model gets
        if layout.splits:
            overrides.wrap("compute_loss", self._compute_loss)

    def begin_pass(self) -> None:
        """Prepare for a new iterator of the Trainer."""
        self._next = self._own_pass = None

    def _read(self, read: Callable[..., Any], iterator: Iterator[Any], wanted: int, *args: Any, **options: Any) -> Any:
        step = int(self._trainer.state.global_step)
        portion = self._clock.portion
        if self.common_order != (portion is not None):
            self._change_order(step)
        iterator = self._own_pass or iterator
        if self.common_order and not self._seek(iterator, step):
            return [], None
        # After skipped steps, a short last batch may come where the Trainer counts on a full one. Its micro-batches
        # are then repeated, as shallow copies because compute_loss may remove their labels.
        batches, items = read(map(copy, cycle(islice(iterator, wanted))), wanted, *args, **options)
        self._count = len(batches)
        self._index = 0
        if batches:
            trained = sharing.trained_by([self._trainer.optimizer])
            self._clock.offer_batch(Batch(self._layout, portion, self._count, self._epoch, trained))
        return batches, items

    def _change_order(self, step: int) -> None:
        self.common_order = not self.common_order
        self._next = None
        self._resumed = 0
        if not self.common_order:
            callbacks.separate(self._loader, self._mesh, step)
        self._own_pass = chain(self._loader)  # begins with its first batch, after _seek has set the order

    def _seek(self, iterator: Iterator[Any], step: int) -> bool:
        """Move the iterator to the batch of a step. Report False if that is in a later pass."""
        if self._next is None:
            self._next, self._resumed = self._resumed or step - step % self._per_epoch, 0
            self._epoch = self._next // self._per_epoch
            samplers.share_order(self._loader, self._epoch, self._mesh.seed)
            if step // self._per_epoch > self._epoch:  # the Trainer would take an empty pass for the end of its data
                step = self._next
        if step // self._per_epoch > self._epoch:
            return False
        deque(islice(iterator, max(step - self._next, 0) * self._size), maxlen=0)
        self._next = step + 1
        return True

    def _train(self, train: Callable[..., Any], model: Any, inputs: Any, *args: Any, **options: Any) -> Any:
        batch = self._clock.batch
        if batch is None or not batch.divided or self._index >= self._count:  # the last: a subclass has its own loop
            return train(model, inputs, *args, **options)
        parts = batch.own.get(self._index)
        self._index += 1
        if parts:
            batch.begin_work()
            loss = train(model, self._select(inputs, parts, batch.grain), *args, **options) * batch.weight
            batch.end_work()
            self._factor = 1.0
        else:
            loss = torch.zeros((), device=self._trainer.args.device)
        if self._index == self._count:
            self._mesh.session.exchange.after_backward()
        return loss

    def _count_operations(self, count: Callable[..., Any], *args: Any, **options: Any) -> Any:
        """Estimate the batch's operations from this peer's micro-batches. Each count walks through the whole model."""
        batch = self._clock.batch
        if batch is None or not batch.divided:
            return count(*args, **options)
        return count(*args, **options) * self._count / len(batch.own) if self._index - 1 in batch.own else 0

    def _select(self, inputs: Any, parts: list[int], grain: int) -> Any:
        """Return this peer's rows, or all if they cannot be divided, and make the loss count for this peer's share."""
        if len(parts) == grain:
            return inputs
        selected = sharing.select_rows(inputs, parts, grain)
        self._factor = len(parts) / grain
        self._selected = selected is not None
        return inputs if selected is None else selected

    def _compute_loss(self, compute: Callable[..., Any], *args: Any, **options: Any) -> Any:
        """Scale a mean over some rows. For a sum that is divided by the step's tokens, the two factors cancel."""
        if self._factor == 1:
            return compute(*args, **options)
        if self._selected and options.get("num_items_in_batch") is not None:
            options["num_items_in_batch"] = options["num_items_in_batch"] * self._factor
        return compute(*args, **options) * self._factor
