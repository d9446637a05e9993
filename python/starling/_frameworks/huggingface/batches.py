"""Makes a Hugging Face Trainer train only this peer's portion of each batch."""

from __future__ import annotations

import zlib
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import cycle, islice
from operator import length_hint
from typing import Any

import torch
import transformers
from accelerate.utils import send_to_device

from ..._calls import guided
from ..._clock.overhead import overhead
from ..._clock.units import rows_of
from ..._hooks.trainer import Overrides
from ..._loops import sharing
from ..._summing import fingerprint, ranks, signature
from ..._summing.audit import Method
from ..._summing.batch import Batch, Layout
from ..._summing.sharing import Sharing
from ..._summing.step import SharedStep, Step
from ...mesh import Mesh
from . import layouts, repeating, sizes
from .group import Group
from .logs import Logs
from .reading import Epochs, Stream
from .rows import Rows, Train


def obstacle(trainer: Any, loader: Any, mesh: Mesh) -> str:
    """Return why a Trainer cannot share its micro-batches, or an empty string."""
    if not hasattr(trainer, "get_batch_samples"):
        return "that needs transformers 4.46 or later"
    if sizes.generates(trainer.args):
        return "its trainer generates completions for several micro-batches at once"
    return layouts.obstacle(trainer, transformers.__version__) or sharing.data_obstacle(mesh, loader)


def layout_of(trainer: Any, loader: Any, share_rows: bool | None) -> Layout:
    """Return the layout of a Trainer's steps on all ranks. It offers rows until a trial rules them out."""
    micro_batches = trainer.args.gradient_accumulation_steps * ranks.count()
    rows = rows_of(loader)
    return Layout(micro_batches, micro_batches * rows, splits=share_rows is not False and rows > 1, eager=False)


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
        self._mesh = mesh
        self._trainer = trainer
        self._layout = layout_of(trainer, loader, share_rows)
        self._sharing = Sharing(mesh, loader, lambda: [trainer.optimizer])
        replica = self._sharing.replica
        layout = layouts.layout_of(trainer, replica.parameters)
        holders = layout.holders.tensors if layout else replica.parameters
        self._sharing.method = Method.PIECE
        self._sharing.has_trials = not share_rows
        self._sharing.open(holders)
        if self._sharing.auditor:
            self._sharing.auditor.is_compiled = bool(trainer.args.torch_compile)
        self._rows = Rows(trainer, overrides, share_rows, holders)
        self._logs = Logs(trainer, overrides)
        self._group = Group(layout, self._rows, self._logs) if layout else None
        self._source = self._source_of(mesh, loader, resumed)
        self._guided: guided.Guided | None = None  # once a trial has ruled out the rows of its only micro-batch
        self._step: Step | None = None
        self._taken: list[Any] | None = None  # this rank's micro-batches of the current step
        self._gathered: list[Any] | None = None  # those of all ranks
        self._batches: list[Any] = []  # what get_batch_samples has made of the ones that it trains
        self._calls = 0  # of training_step that are left in it; 0 if each is passed on
        overrides.wrap("get_batch_samples", self._read)
        overrides.wrap("training_step", self._train)
        if trainer.args.auto_find_batch_size:
            overrides.wrap("get_train_dataloader", sizes.keeping_rows(trainer))

    def _source_of(self, mesh: Mesh, loader: Any, resumed: int) -> Epochs | Stream:
        args, order = self._trainer.args, self._sharing.order
        size = args.gradient_accumulation_steps
        if length_hint(loader):
            return Epochs(mesh, loader, order, size, 0 if args.ignore_data_skip else resumed)
        stream = Stream(mesh, loader, order, size, resumed if args.ignore_data_skip else 0)

        def describe(batch: Batch) -> tuple[int, list[float]]:
            return zlib.crc32(f"step {batch.number}".encode()), signature.of_samples(stream.peek(batch.number)[:1])

        self._sharing.describe = describe
        return stream

    @property
    def common_order(self) -> bool:
        """Whether the Trainer reads the same batches as those of the other peers."""
        return self._source.is_common

    def release(self) -> None:
        """Undo the patches that are not those of the Trainer."""
        if self._guided:
            self._guided.close()

    def begin_pass(self) -> None:
        """Prepare for a new iterator of the Trainer."""
        self._source.begin_pass()

    def _read(self, read: Callable[..., Any], iterator: Iterator[Any], wanted: int, *args: Any, **options: Any) -> Any:
        number = int(self._trainer.state.global_step)
        if self._step is None or self._step.batch.number != number:  # else the last pass has ended before it
            self._step = self._begin(number, iterator)
        step = self._step
        if not step.common:
            self._calls = 0
            return read(_padded(self._source.take_own(iterator, number, wanted), wanted), wanted, *args, **options)
        is_shared = isinstance(step, SharedStep)
        if not (taken := self._gather(iterator, step.batch) if is_shared else self._take(iterator, step.batch)):
            return [], None
        if isinstance(step, SharedStep) and step.task:
            step.fingerprint = self._fingerprint(taken, step.batch)
        self._batches, items = read(iter(taken), len(taken), *args, **options)
        if len(self._batches) == wanted and not is_shared and len(step.task) >= wanted:
            self._calls = 0
            return self._batches, items
        self._calls = wanted
        own = self._batches[ranks.own() % len(self._batches) :: ranks.count()] if is_shared else self._batches
        return list(_padded(own, wanted)), items

    def _fingerprint(self, micro_batches: list[Any], batch: Batch) -> list[float]:
        """A stream has its own comparison. Several ranks repeat samples to fill the last step of an epoch."""
        if isinstance(self._source, Stream) or ranks.count() > 1 and self._source.ends_epoch(batch.number):
            return []
        with overhead:
            return fingerprint.of(micro_batches, self._sharing.order.describe(batch.epoch).fields)

    def _begin(self, number: int, iterator: Iterator[Any]) -> Step:
        if hasattr(self._trainer.optimizer, "train"):  # Schedule-Free has other parameters after an evaluation
            self._trainer.optimizer.train()
        if self._rows.obstacle:
            self._layout = self._layout._replace(splits=False)
            if self._layout.micro_batches == 1 and guided.is_possible(self._layout.rows) and self._sharing.offers:
                self._guided = self._guided or guided.Guided(self._mesh, self._sharing, self._layout.rows)
            elif self._layout.micro_batches == ranks.count():
                whose = "a step" if ranks.count() == 1 else "each process's step"
                self._sharing.decline(f"{whose} has one micro-batch, and {self._rows.obstacle}")
        self._taken = self._gathered = None
        self._sharing.sizes = partial(self._sizes, iterator)
        return (self._guided or self._sharing).begin(Batch(self._layout, number, *self._source.place_of(number)))

    def _sizes(self, iterator: Iterator[Any], batch: Batch) -> Any:
        return None if self._guided else self._rows.sizes(batch.layout, self._gather(iterator, batch) or [])

    def _take(self, iterator: Iterator[Any], batch: Batch) -> list[Any] | None:
        """Return this rank's micro-batches of the step, or None if the Trainer must begin a new pass."""
        self._taken = self._taken or self._source.take(iterator, batch.number)
        return self._taken

    def _gather(self, iterator: Iterator[Any], batch: Batch) -> list[Any] | None:
        """Return the same for all ranks."""
        taken = self._take(iterator, batch)
        if taken and ranks.count() > 1:
            self._gathered = self._gathered or ranks.interleave(send_to_device(taken, "cpu"))[: batch.length]
        return self._gathered or taken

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

        if isinstance(step, SharedStep) and self._guided:
            with repeating.unrepeatable():  # the other peers have got the outputs of its calls
                total += run(sharing.fresh(self._batches[0]))
            step.finish()
            return total
        if isinstance(step, SharedStep):
            model.train()  # as training_step would, even if this peer has no task
            return total.fill_(self._train_shared(run, step))
        trained = self._batches[: len(step.task)]
        for number, each in enumerate(trained, 1):
            trainer.accelerator.sync_gradients = number == len(trained)  # DeepSpeed steps when that is set
            total += run(sharing.fresh(each))
        return total

    def _train_shared(self, train: Train, step: SharedStep) -> float:
        """Train this peer's tasks, and return the loss of the batch."""
        self._logs.begin(step)
        self._rows.begin(step.batch, self._batches, self._source.ends_epoch(step.batch.number))
        aside = train
        if self._group:
            aside = partial(self._group.train_alike, train)
        while step.task:
            if step.is_audited:
                self._rows.audit(aside, step)
            if self._group:
                self._group.train_task(train, step)
            else:
                self._train_task(train, step)
            if self._rows.confirm():
                step.submit(repeats=True)
            else:
                step.restart()
        if self._group:
            self._group.deliver()
        return self._logs.end(step)

    def _train_task(self, train: Train, step: SharedStep) -> None:
        rows = self._rows
        rows.prepare(train, step.task)
        for asked in step.task:
            step.begin_work(asked)
            if rows.has(asked):
                piece = rows.feasible(asked)
                step.substitute(asked, piece, all_do=rows.is_whole_everywhere(asked))
                if rows.has_weight(piece):
                    step.record(piece, rows.train(train, piece))
                    self._logs.take_metrics([piece], rows.share_of_labels(piece))
            step.end_work()
