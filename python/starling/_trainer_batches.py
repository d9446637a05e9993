"""Makes a Hugging Face Trainer train only this peer's portion of each batch."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Iterator
from itertools import islice
from operator import length_hint
from typing import Any

import torch

from . import _callbacks as callbacks
from ._hooks import samplers
from ._hooks.trainer import Overrides
from .mesh import Mesh


def obstacle(trainer: Any, loader: Any, mesh: Mesh) -> str:
    """Return why a Trainer cannot share its micro-batches, or an empty string."""
    if mesh.ranks > 1:
        return "it has several processes"
    if not hasattr(trainer, "get_batch_samples"):
        return "that needs transformers 4.46 or later"
    if any(hasattr(trainer.args, name) for name in ("steps_per_generation", "num_generations")):
        return "its trainer generates completions for several micro-batches at once"
    if callbacks.has_shares(loader):
        return "starling.shard divides its data"
    if not length_hint(loader):
        return "its data set has no length"
    return ""


class TrainerBatches:
    """The batches of one call of train.

    The Trainer still reads every micro-batch, so its counts of tokens, steps and epochs are those of one machine. Only
    training_step is skipped. All peers read the script's order, until the agent first asks for whole batches.
    """

    def __init__(self, mesh: Mesh, trainer: Any, overrides: Overrides, loader: Any, resumed: int) -> None:
        """resumed is the step of the Trainer's own checkpoint, up to which it skips batches itself."""
        self._mesh, self._trainer, self._loader = mesh, trainer, loader
        self._clock = mesh.session.clock
        self._size = self._clock.micro_batches
        self._per_epoch = math.ceil(len(loader) / self._size)
        self.common_order = self._clock.portion is not None
        self._resumed = resumed if resumed % self._per_epoch and not trainer.args.ignore_data_skip else 0
        self._next: int | None = None  # the step whose batch the iterator yields next; None before a pass has begun
        self._epoch = 0  # that the iterator reads
        self._own_pass: Iterator[Any] | None = None  # replaces the Trainer's iterator for the rest of its pass
        self._count = self._index = 0  # of the micro-batches in the current step
        overrides.wrap("get_batch_samples", self._read)
        overrides.wrap("training_step", self._train)

    def begin_pass(self) -> None:
        """Prepare for a new iterator of the Trainer."""
        self._next = self._own_pass = None

    def _read(self, read: Callable[..., Any], iterator: Iterator[Any], *args: Any, **options: Any) -> Any:
        step = int(self._trainer.state.global_step)
        if self.common_order and self._clock.portion is None:
            self.common_order = False
            callbacks.separate(self._loader, self._mesh, step)
            self._own_pass = iter(self._loader)
        if self.common_order and not self._seek(iterator, step):
            return [], None
        batches, items = read(iterator if self._own_pass is None else self._own_pass, *args, **options)
        self._count, self._index = len(batches), 0
        return batches, items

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

    def _train(self, train: Callable[..., Any], *args: Any, **options: Any) -> Any:
        portion = self._clock.portion
        if portion is None or self._index >= self._count:  # the second: a subclass has its own loop
            return train(*args, **options)
        place = (self._index + self._epoch) % self._count  # a peer with unshuffled data of its own must see them all
        self._index += 1
        if place in portion.among(self._count):
            loss = train(*args, **options) * portion.weight(self._count)
        else:
            loss = torch.zeros((), device=self._trainer.args.device)
        if self._index == self._count:
            portion.scale_gradients(self._trainer.model.parameters(), self._count)
        return loss
