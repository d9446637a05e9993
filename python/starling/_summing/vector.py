"""The vector that the peers sum: gradients, changed buffers, and the figures of a step."""

from __future__ import annotations

from functools import cached_property
from typing import Any, NamedTuple

import torch

from . import codes
from .gradients import Gradients

TALLIES = 64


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
    """Its memory on the host is allocated at its first use."""

    def __init__(self, parameters: list[Any], buffers: list[Any], parts: int) -> None:
        self.parameters = parameters[::-1]  # as a backward pass completes them
        self.gradients = Gradients(self.parameters)
        self.parts = parts
        self._buffer_sizes = [b.numel() for b in buffers]
        count = len(parameters)
        self._sizes = Sections(sum(self._buffer_sizes), count, count, len(buffers), parts, 1, TALLIES)
        self.size: int = self.gradients.size + sum(self._sizes)

    @cached_property
    def figures(self) -> Any:
        """The values of all sections."""
        return torch.zeros(sum(self._sizes), dtype=torch.float32, device="cpu")

    @cached_property
    def sections(self) -> Sections:
        """Views of the figures."""
        return Sections(*self.figures.split(list(self._sizes)))

    @cached_property
    def data(self) -> Any:
        """Room for the vector in any code. A narrow one never touches most of its pages."""
        return torch.empty(4 * self.size, dtype=torch.int8, device="cpu")

    @property
    def memory(self) -> Any:
        """The bytes of data."""
        return memoryview(self.data.numpy()).cast("B")

    def begin_figures(self) -> None:
        """Set the figures to zero, except for those that say which parameters have a gradient."""
        self.figures.zero_()
        dense, sparse = self.sections.dense.numpy(), self.sections.sparse.numpy()
        for i, p in enumerate(self.parameters):
            if p.grad is not None:
                (sparse if p.grad.is_sparse else dense)[i] = 1

    def give_sum(self, bits: int) -> None:
        """Set the figures and the parameters' gradients from data."""
        figures = self.figures.view(torch.int8)
        figures.copy_(self.data[codes.size_of(self.gradients.size, bits) :][: len(figures)])
        self.gradients.decode(self.data, bits, self.sections.dense.tolist(), self.sections.sparse.tolist())

    def take_buffers(self, buffers: list[Any], before: list[Any], parts: int) -> None:
        """Copy the buffers that a task has changed into the vector, and undo that change."""
        for i, (now, old, place) in enumerate(zip(buffers, before, self.sections.buffers.split(self._buffer_sizes))):
            if not torch.equal(now, old):
                if parts:
                    place.view(now.shape).copy_(now).mul_(parts)
                self.sections.changes[i] = parts
                now.copy_(old)

    def give_buffers(self, buffers: list[Any]) -> None:
        """Give each buffer its mean over the tasks that have changed it."""
        s = self.sections
        for buffer, place, parts in zip(buffers, s.buffers.split(self._buffer_sizes), s.changes.tolist()):
            if parts:
                buffer.copy_(place.view(buffer.shape) / parts)
