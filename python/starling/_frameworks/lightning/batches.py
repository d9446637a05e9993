"""Makes a Lightning Trainer train only this peer's portion of each batch."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any

import torch

from ..._calls import guided
from ..._clock.units import rows_of
from ..._hooks import batches, fit_loop
from ..._hooks.trainer import Overrides
from ..._loops import sharing
from ..._summing.batch import Batch, Piece
from ..._summing.sharing import SEVERAL_GRADIENTS, Sharing
from ..._summing.step import RepeatedStep, SharedStep, Step
from ...mesh import Mesh
from .logs import Logs


def obstacle(trainer: Any, loaders: list[Any], mesh: Mesh) -> str:
    """Return why a Trainer cannot share its micro-batches, or an empty string."""
    if not trainer.lightning_module.automatic_optimization:
        return "it steps its optimizers itself"
    if "deepspeed" in type(trainer.strategy).__name__.lower():
        return "it uses DeepSpeed; use DDP or FSDP2 instead"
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

    def __init__(self, mesh: Mesh, trainer: Any, loader: Any, splits: bool, before: list[Any] | None) -> None:
        """before holds the states of the global generators at the start of fit."""
        self._splits = splits
        self._trainer = trainer
        self._loader = loader
        self._sharing = Sharing(mesh, loader, lambda: list(trainer.optimizers), before)
        divides_calls = trainer.accumulate_grad_batches == 1 and not splits
        self._guided = guided.open_for(mesh, self._sharing, rows_of(loader)) if divides_calls else None
        if not divides_calls:
            self._sharing.open()
        self._reader = sharing.Reader(mesh, loader, self._sharing.order)
        self._first = 0  # the index of the step's first micro-batch
        self._left = 0  # of Lightning's micro-batches in the step, after the current one
        self._piece: Piece | None = None  # None: the current micro-batch stands for another peer's
        self._calls = 0  # of training_step for it
        self._output: Any = None  # of the last training_step
        self._losses: dict[int, Any] = {}  # of this peer's micro-batches in the step, by their numbers
        self._logs = Logs(trainer.lightning_module)
        self._undo = batches.intercept(loader, lambda begin: self._epoch(begin) if trainer.training else begin())
        self._strategy = Overrides(trainer.strategy)
        self._strategy.wrap("training_step", self._train)

    def release(self) -> None:
        """Undo the patches."""
        self._strategy.release()
        if self._guided:
            self._guided.close()
        if self._undo:
            self._undo()

    def after_backward(self) -> None:
        """Sum the gradients after the last micro-batch at the latest, before a scaler checks them."""
        if step := self._sharing.step:
            step.end_work()
            if not self._left:
                step.finish()

    def _epoch(self, begin: Callable[[], Iterator[Any]]) -> Iterator[Any]:
        """Yield the batches at which Lightning's counters point. The clock may move those between two steps."""
        trainer = self._trainer
        while (first := fit_loop.batches(trainer)[0]) < trainer.num_training_batches:
            size = trainer.accumulate_grad_batches
            length = min(size - first % size, trainer.num_training_batches - first)
            layout = sharing.layout_of(self._loader, size, self._splits)._replace(repeats=not self._splits)
            for optimizer in trainer.optimizers:  # Lightning does so only after the first forward pass
                optimizer.zero_grad()
            batch = Batch(layout, int(trainer.global_step), trainer.current_epoch, length)
            step = (self._guided or self._sharing).begin(batch)
            self._first = first
            self._left = length
            self._losses = {}
            if isinstance(step, SharedStep) and not self._guided:
                self._logs.begin(step)
            for piece, item in self._items(begin, step):
                self._piece = piece
                self._left -= 1
                self._calls = 0
                yield sharing.fresh(item)
            if self._left:
                return

    def _items(self, begin: Callable[[], Iterator[Any]], step: Step) -> Iterator[tuple[Piece | None, Any]]:
        if step.batch.layout.calls:
            yield from ((guided.WHOLE, item) for item in self._reader.take(begin, step, self._first, guided.WHOLE))
            step.finish()
            return
        items: list[Any] = []
        while 0 < len(step.task) <= self._left:
            for piece in step.task:
                if not (items := self._reader.take(begin, step, self._first, piece)):
                    return
                yield piece, items[0]
            if step.task:
                step.submit(repeats=step.batch.layout.repeats)
        step.finish()
        yield from [(None, items[0])] * self._left

    def _train(self, train: Callable[..., Any], item: Any, *index: int) -> Any:
        step, piece = self._sharing.step, self._piece
        self._calls += 1
        if self._calls > 1:
            self._sharing.decline(SEVERAL_GRADIENTS)
        if isinstance(step, RepeatedStep) and piece is None and self._output is not None:
            return self._with_loss(_loss_of(self._output).item())
        if not isinstance(step, SharedStep) or self._calls > 1 or self._guided:
            output = train(item, *index)
            self._output = output if _loss_of(output) is not None else self._output
            return output
        if piece is None:
            output = self._repeat(step)
        else:
            output = self._train_piece(partial(train, item, *(self._first + piece.number for _ in index)), step, piece)
        if not self._left:
            self._logs.end(step, [self._losses[i] for i in sorted(self._losses)] if piece else step.losses)
        return output

    def _train_piece(self, train: Callable[[], Any], step: SharedStep, piece: Piece) -> Any:
        step.begin_work(piece)
        with self._logs.holding():
            output = train()
        loss = _loss_of(output)
        self._logs.add(piece, loss)
        if loss is not None:
            self._output = output
            self._losses[piece.number] = loss.detach()
            step.record(piece, loss * piece.share)
            if piece.share < 1:  # the hooks still get the mean loss of a row
                loss.register_hook(lambda gradient: gradient * piece.share)
        return output

    def _repeat(self, step: SharedStep) -> Any:
        """Return the last output with the mean loss of the other peers."""
        rest = sum(step.losses) - float(sum(self._losses.values()))
        return self._with_loss(rest / (step.batch.length - len(self._losses)))

    def _with_loss(self, value: float) -> Any:
        """Return the last output with a loss whose backward pass reaches no parameter."""
        loss = torch.tensor(value, device=self._trainer.lightning_module.device, requires_grad=True)
        return {**self._output, "loss": loss} if isinstance(self._output, Mapping) else loss


def _loss_of(output: Any) -> Any:
    return output["loss"] if isinstance(output, Mapping) else output
