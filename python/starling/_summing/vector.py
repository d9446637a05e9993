"""The vector that the peers sum: gradients, changed buffers, and the figures of a step."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property
from typing import Any, NamedTuple

import torch

from .._devices.host import fetch
from .._devices.transfers import Transfers, copy_all
from . import codes
from .gradients import Gradients
from .scales import LossScale

TALLIES = 64
EXACT_INTEGERS = 1 << 24  # a tally holds all smaller ones without rounding


class Sections(NamedTuple):
    """What follows the gradients in the vector, always in float32."""

    buffers: Any  # times the parts of the task, if it has changed them
    dense: Any  # 1 for a parameter with a dense gradient
    sparse: Any
    changes: Any  # the parts of the task, for a buffer that it has changed
    losses: Any  # at the first part of each piece
    trained: Any  # one value: the share of the batch in the task
    tallies: Any  # what else the loop adds up, such as tokens


class Vector:
    """It has no memory for the gradients. They leave the parameters a bucket at a time, and their sum replaces them."""

    def __init__(self, parameters: list[Any], buffers: list[Any], parts: int) -> None:
        self.parameters = parameters[::-1]  # as a backward pass completes them
        self.gradients = Gradients(self.parameters)
        self.is_on_host: bool = self.parameters[0].device.type == "cpu"
        self.parts = parts
        self.weight = 1.0  # of the task's gradients
        self._scale = LossScale(None)
        self.transfers = Transfers()
        self._buffer_sizes = [b.numel() for b in buffers]
        count = len(parameters)
        self._sizes = Sections(sum(self._buffer_sizes), count, count, len(buffers), parts, 1, TALLIES)
        self.size: int = self.gradients.size + sum(self._sizes)
        self._replaced = 0  # the first buckets, which have got a sum since the task

    @cached_property
    def figures(self) -> Any:
        """The values of all sections of a task."""
        return torch.zeros(sum(self._sizes), dtype=torch.float32, device="cpu")

    @cached_property
    def sections(self) -> Sections:
        """Views of the figures."""
        return Sections(*self.figures.split(list(self._sizes)))

    @cached_property
    def _summed_figures(self) -> Any:
        return torch.zeros_like(self.figures)

    @cached_property
    def sums(self) -> Sections:
        """The sections of the last sum."""
        return Sections(*self._summed_figures.split(list(self._sizes)))

    @property
    def factor(self) -> float:
        """What the task's gradients are multiplied by as they leave."""
        return self.weight / self._scale.value

    def begin_task(self, scale: LossScale) -> None:
        """Note that the parameters are about to get gradients of this peer's own, with a loss scale."""
        self.weight = 1.0
        self._scale = scale
        self._replaced = 0

    def begin_figures(self) -> None:
        """Set the figures to zero, except for those that say which parameters have a gradient."""
        self.figures.zero_()
        dense, sparse = self.sections.dense.numpy(), self.sections.sparse.numpy()
        for i, p in enumerate(self.parameters):
            if (gradient := p.grad) is not None:
                (sparse if gradient.is_sparse else dense)[i] = 1

    def pieces(self, bits: int) -> Iterator[tuple[int, int]]:
        """Yield the first value and the bytes of each argument of take."""
        limit = self.gradients.limit
        for first in range(0, self.size, limit):
            count = min(limit, self.size - first)
            coded = min(count, max(self.gradients.size - first, 0))
            yield first, codes.size_of(coded, bits) + 4 * (count - coded)

    def take(self, first: int, data: Any, bits: int) -> None:
        """Take the next piece of a sum from the host's memory, without waiting for a device. Pieces may be repeated."""
        gradients, number = self.gradients, first // self.gradients.limit
        if number < len(gradients.buckets):
            bucket = gradients.buckets[number]
            size = codes.size_of(bucket.size, bits)
            coded, data = data[:size], data[size:]
            if (device := gradients.device_of(bucket)).type != "cpu":
                on_host, coded = coded, torch.empty(size, dtype=torch.int8, device=device)
                self.transfers.write([(coded, on_host)])
            gradients.scatter(bucket, codes.decode(coded, bits))
            self._replaced = max(self._replaced, number + 1)
        if len(data):
            at = 4 * max(first - gradients.size, 0)
            self._summed_figures.view(torch.int8)[at : at + len(data)].copy_(data)

    def complete(self) -> None:
        """End a sum of which take has had all pieces."""
        self.gradients.restore_kinds(self.sums.dense.tolist(), self.sums.sparse.tolist())

    def keep_own(self, factor: float) -> None:
        """Scale the task's gradients in a step without a sum. What has arrived of one stands for the whole batch."""
        factor *= self.factor
        if self._replaced:
            for bucket in self.gradients.buckets[self._replaced :]:
                for view in self.gradients.views(bucket):
                    view.detach().mul_(factor)
            self.gradients.restore_kinds(self.sections.dense.tolist(), self.sections.sparse.tolist())
        else:
            self.scale(factor)

    def scale(self, factor: float) -> None:
        """Multiply all gradients."""
        for p in self.parameters if factor != 1 else ():
            if p.grad is not None:
                p.grad.mul_(factor)

    def take_buffers(self, buffers: list[Any], before: list[Any], parts: int) -> None:
        """Copy the buffers that a task has changed into the vector, and undo that change."""
        if not buffers:
            return
        on_host, places = fetch([*buffers, *before]), self.sections.buffers.split(self._buffer_sizes)
        changed = [i for i in range(len(buffers)) if not torch.equal(on_host[i], on_host[len(buffers) + i])]
        for i in changed if parts else ():
            places[i].view(buffers[i].shape).copy_(on_host[i]).mul_(parts)
            self.sections.changes[i] = parts
        copy_all([buffers[i] for i in changed], [before[i] for i in changed])

    def give_buffers(self, buffers: list[Any]) -> None:
        """Give each buffer its mean over the tasks that have changed it."""
        if not buffers:
            return
        each = zip(buffers, self.sums.buffers.split(self._buffer_sizes), self.sums.changes.tolist())
        self.transfers.write((buffer, place.view(buffer.shape) / parts) for buffer, place, parts in each if parts)
