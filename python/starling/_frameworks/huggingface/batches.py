"""Makes a Hugging Face Trainer train only this peer's portion of each batch."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import chain, cycle, islice
from typing import Any

import torch

from ..._clock import rates
from ..._hooks.trainer import Overrides
from ..._loops import sharing
from ..._summing.order import Pass
from ..._summing.sharing import Sharing
from ..._summing.step import Batch, Layout, SharedStep, Step
from ...mesh import Mesh
from .. import callbacks
from .logs import Logs
from .rows import Rows, Train


def obstacle(trainer: Any, loader: Any, mesh: Mesh) -> str:
    """Return why a Trainer cannot share its micro-batches, or an empty string."""
    if not hasattr(trainer, "get_batch_samples"):
        return "that needs transformers 4.46 or later"
    if any(hasattr(trainer.args, name) for name in ("steps_per_generation", "num_generations")):
        return "its trainer generates completions for several micro-batches at once"
    return sharing.obstacle(mesh, loader)


def layout_of(trainer: Any, loader: Any, share_rows: bool | None) -> Layout:
    """Return the layout of a Trainer's steps. It offers rows until a trial rules them out."""
    layout = sharing.layout_of(loader, trainer.args.gradient_accumulation_steps, splits=share_rows is not False)
    return layout._replace(eager=False)


def _padded(batches: Iterable[Any], wanted: int) -> Iterator[Any]:
    """Repeat some micro-batches. After skipped steps, a short batch may come where the Trainer counts on a full one."""
    return map(sharing.fresh, islice(cycle(batches), wanted))


class TrainerBatches:
    """The batches of one call of train.

    The Trainer still reads every micro-batch, so its counts of tokens, steps and epochs are those of one machine. Only
    the computation is skipped. All peers read the script's order, except while the agent asks for whole batches.
    """

    def __init__(
        self, mesh: Mesh, trainer: Any, overrides: Overrides, loader: Any, share_rows: bool | None, resumed: int
    ) -> None:
        """resumed is the step of the Trainer's own checkpoint, up to which it skips batches itself."""
        self._mesh, self._trainer, self._loader = mesh, trainer, loader
        self._layout = layout_of(trainer, loader, share_rows)
        self._rows = Rows(trainer, overrides, share_rows)
        self._size = self._layout.micro_batches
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
        self._taken: list[Any] | None = None  # the micro-batches of the current step
        self._batches: list[Any] = []  # what get_batch_samples has made of them
        self._calls = 0  # of training_step that are left in it; 0 if each is passed on
        overrides.wrap("get_batch_samples", self._read)
        overrides.wrap("training_step", self._train)

    @property
    def common_order(self) -> bool:
        """Whether the Trainer reads the same batches as those of the other peers."""
        return self._order is not None

    def begin_pass(self) -> None:
        """Prepare for a new iterator of the Trainer."""
        self._common = self._pass = None

    def _read(self, read: Callable[..., Any], iterator: Iterator[Any], wanted: int, *args: Any, **options: Any) -> Any:
        number = int(self._trainer.state.global_step)
        if self._step is None or self._step.batch.number != number:  # else the last pass has ended before it
            self._step = self._begin(number, iterator)
        step = self._step
        if not step.common:
            self._use_order(None, step.batch)
            self._calls = 0
            return read(_padded(islice(self._pass or iterator, wanted), wanted), wanted, *args, **options)
        if (taken := self._take(iterator, step.batch)) is None:
            return [], None
        self._batches, items = read(iter(taken), step.batch.length, *args, **options)
        if len(self._batches) == wanted and not isinstance(step, SharedStep):
            self._calls = 0
            return self._batches, items
        self._calls = wanted
        return list(_padded(self._batches, wanted)), items

    def _begin(self, number: int, iterator: Iterator[Any]) -> Step:
        if hasattr(self._trainer.optimizer, "train"):  # Schedule-Free has other parameters after an evaluation
            self._trainer.optimizer.train()
        if self._rows.obstacle:
            self._layout = self._layout._replace(splits=False)
            if self._size == 1:
                self._sharing.decline(f"a step has one micro-batch, and {self._rows.obstacle}")
        epoch, index = divmod(number, self._per_epoch)
        length = min(self._size, len(self._loader) - index * self._size)
        self._taken = None
        self._sharing.sizes = partial(self._sizes, iterator)
        return self._sharing.begin(Batch(self._layout, number, epoch, length))

    def _sizes(self, iterator: Iterator[Any], batch: Batch) -> Any:
        return self._rows.sizes(batch.layout, self._take(iterator, batch) or [])

    def _use_order(self, order: int | None, batch: Batch) -> None:
        has_left_resumed_epoch = self._resumed and batch.epoch != self._resumed // self._per_epoch
        if order == self._order and not has_left_resumed_epoch:
            return
        self._order = order
        self._common = None
        self._resumed = 0
        if order is None:
            callbacks.separate(self._loader, self._mesh, batch.number)
        self._pass = chain(self._loader)  # begins with its first batch, after _take has set the order

    def _take(self, iterator: Iterator[Any], batch: Batch) -> list[Any] | None:
        """Return the micro-batches of the step in the script's order, or None if the Trainer must begin a new pass."""
        if self._taken:
            return self._taken
        self._use_order(self._sharing.order.key, batch)
        if self._common is None:
            self._next, self._resumed = self._resumed or batch.epoch * self._per_epoch, 0
            self._epoch = batch.epoch
            self._common = self._sharing.order.read(lambda: self._pass or iterator, batch.epoch)
        if batch.epoch > self._epoch:
            return None
        skipped = max(batch.number - self._next, 0) * self._size
        self._next = batch.number + 1
        self._taken = self._common.take(skipped, batch.length)
        return self._taken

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

        def run(inputs: Any) -> Any:
            return train(model, inputs, *args, **options)

        if isinstance(step, SharedStep):
            model.train()  # as training_step would, even if this peer has no task
            return total.fill_(self._train_shared(run, step))
        return sum(map(run, map(sharing.fresh, self._batches)), total)

    def _train_shared(self, train: Train, step: SharedStep) -> float:
        """Train this peer's tasks, and return the loss of the batch."""
        self._logs.begin(step)
        self._rows.begin(step.batch, self._batches, ends_epoch=(step.batch.number + 1) % self._per_epoch == 0)
        for asked in step.pieces(partial(self._rows.prepare, train)):
            if asked.number >= len(self._batches):
                continue
            piece = self._rows.feasible(asked)
            step.substitute(asked, piece, all_do=not self._rows.has_rows(asked))
            if (loss := self._rows.train(train, piece)) is not None:
                step.record(piece, loss)
                self._logs.take_metrics(piece, self._rows.share_of_labels(piece))
        return self._logs.end(step)
