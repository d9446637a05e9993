"""Makes a Lightning Trainer train only this peer's portion of each batch."""

from __future__ import annotations

import copy
import math
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from ..._clock.portions import Batch
from ..._hooks import batches, fit_loop
from ..._hooks.trainer import Overrides
from ..._loops import sharing
from ...mesh import Mesh


def obstacle(trainer: Any, loaders: list[Any], mesh: Mesh) -> str:
    """Return why a Trainer cannot share its micro-batches, or an empty string."""
    if not trainer.lightning_module.automatic_optimization:
        return "it steps its optimizers itself"
    if len(loaders) > 1 or trainer.reload_dataloaders_every_n_epochs:
        return "it reads several loaders"
    if hasattr(loaders[0], "state_dict"):
        return "its loader keeps its own position"
    if why := sharing.obstacle(mesh, loaders[0]):
        return why
    return "" if fit_loop.reads_on_demand(trainer) else "Lightning or training_step reads batches ahead"


class LightningBatches:
    """The batches of one call of fit.

    Lightning passes through every micro-batch, so its counters, validations and callbacks are those of one machine.
    This peer's own come first in a step. In place of the others, Lightning gets the last batch and its output again.
    """

    def __init__(self, mesh: Mesh, trainer: Any, loader: Any, splits: bool) -> None:
        self._splits = splits
        self._share = 1.0  # of the rows of the current micro-batch
        self._clock = mesh.session.clock
        self._trainer = trainer
        self._loader = loader
        self._reader = sharing.Reader(mesh, loader)
        self._repeats = False  # the current micro-batch stands for another peer's
        self._output: Any = None  # of the last training_step
        self._losses: list[Any] = []  # of this peer's micro-batches in the current step
        self._undo = batches.intercept(loader, lambda begin: self._epoch(begin) if trainer.training else begin())
        self._strategy = Overrides(trainer.strategy)
        self._strategy.wrap("training_step", self._train)

    def release(self) -> None:
        """Undo the patches."""
        self._strategy.release()
        if self._undo:
            self._undo()

    def _epoch(self, begin: Callable[[], Iterator[Any]]) -> Iterator[Any]:
        """Yield the batches at which Lightning's counters point. The clock may move those between two steps."""
        trainer = self._trainer
        while (first := fit_loop.batches(trainer)[0]) < trainer.num_training_batches:
            size = trainer.accumulate_grad_batches
            count = min(size - first % size, trainer.num_training_batches - first)
            layout = sharing.layout_of(self._loader, size, self._splits)
            trained = sharing.trained_by(trainer.optimizers)
            epoch, start = self._place(first, count)
            batch = Batch(layout, self._clock.portion, count, epoch, trained)
            self._clock.offer_batch(batch)
            self._repeats = False
            self._losses = []
            for index in batch.own:
                items = self._reader.take(begin, epoch, start + index)
                if not items:
                    return
                self._share = batch.share_of(index)
                item = sharing.own_rows(items[0], batch, index)
                yield copy.copy(item) if batch.divided else item  # a hook may remove entries
            self._repeats = True
            for _ in range(count - len(batch.own)):
                yield copy.copy(item)

    def _place(self, first: int, count: int) -> tuple[int, int]:
        """Return the epoch and first micro-batch of the run's step. Lightning stops short of it to log or validate."""
        trainer = self._trainer
        size, length = trainer.accumulate_grad_batches, trainer.num_training_batches
        ahead = max(self._clock.step - int(trainer.global_step), 0)
        epochs, start = divmod(first + ahead * size, math.ceil(length / size) * size)
        if start + count > length:
            return trainer.current_epoch, first
        return trainer.current_epoch + epochs, start

    def _train(self, train: Callable[..., Any], *args: Any, **options: Any) -> Any:
        batch = self._clock.batch
        if batch is None or not batch.divided:
            return train(*args, **options)
        if self._repeats:
            return self._repeat()
        batch.begin_work()
        output = train(*args, **options)
        if output is not None:
            self._output = output
            loss = output["loss"] if isinstance(output, Mapping) else output
            self._losses.append(loss.detach())
            if self._share < 1:  # the hooks still get the mean loss of a row
                loss.register_hook(lambda gradient: gradient * self._share)
        return output

    def _repeat(self) -> Any:
        """Return the last output with the portion's mean loss, whose backward pass reaches no parameter."""
        if not self._losses:
            return None
        loss: Any = sum(self._losses) / len(self._losses)
        loss.requires_grad_()
        return {**self._output, "loss": loss} if isinstance(self._output, Mapping) else loss
