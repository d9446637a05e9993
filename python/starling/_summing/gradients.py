"""The vector that the peers sum: gradients, changed buffers, and the figures of a step."""

from __future__ import annotations

import math
from functools import cached_property
from typing import Any, NamedTuple

import torch

TALLIES = 64


class Sections(NamedTuple):
    """The parts of the vector."""

    gradients: Any
    buffers: Any  # times the parts of the task, if it has changed them
    dense: Any  # 1 for a parameter with a dense gradient
    sparse: Any
    changes: Any  # the parts of the task, for a buffer that it has changed
    losses: Any  # at the first part of each piece
    trained: Any  # one value: the parts of the task
    tallies: Any  # what else the loop adds up, such as tokens


class Vector:
    """A vector of float32 in host memory, which is allocated at its first use."""

    def __init__(self, parameters: list[Any], buffers: list[Any], parts: int) -> None:
        self.parameters = parameters
        self.parts = parts
        self._gradient_sizes = [p.numel() for p in parameters]
        self._buffer_sizes = [b.numel() for b in buffers]
        count = len(parameters)
        self._sizes = Sections(
            sum(self._gradient_sizes), sum(self._buffer_sizes), count, count, len(buffers), parts, 1, TALLIES
        )
        self.size: int = sum(self._sizes)

    @cached_property
    def _values(self) -> Any:
        return torch.zeros(self.size, dtype=torch.float32, device="cpu")

    @cached_property
    def sections(self) -> Sections:
        """Views of the vector."""
        return Sections(*self._values.split(list(self._sizes)))

    @cached_property
    def _places(self) -> list[Any]:
        """Views of the gradients, in the shapes of their parameters."""
        places = self.sections.gradients.split(self._gradient_sizes)
        return [place.view(p.shape) for p, place in zip(self.parameters, places)]

    @property
    def memory(self) -> Any:
        """The bytes of the vector."""
        return memoryview(self._values.numpy()).cast("B")

    def clear_figures(self) -> None:
        """Set all but the gradients to zero."""
        self._values[self._sizes.gradients :].zero_()

    def is_finite(self) -> bool:
        """Report whether all gradients are finite."""
        gradients = self.sections.gradients
        return math.isfinite(gradients.sum()) or bool(gradients.isfinite().all())  # the quicker sum may overflow

    def take_gradients(self) -> None:
        """Copy the parameters' gradients into the vector."""
        dense, sparse = self.sections.dense.numpy(), self.sections.sparse.numpy()
        for i, (p, place) in enumerate(zip(self.parameters, self._places)):
            if p.grad is None:
                place.zero_()
                continue
            (sparse if p.grad.is_sparse else dense)[i] = 1
            place.copy_(p.grad.detach().to_dense() if p.grad.is_sparse else p.grad.detach())

    def give_gradients(self) -> None:
        """Copy the vector into the parameters' gradients. One that no peer has used has none, as on one machine."""
        s = self.sections
        for p, place, dense, sparse in zip(self.parameters, self._places, s.dense.tolist(), s.sparse.tolist()):
            p.grad = None
            if dense:
                p.grad = torch.empty_like(p).copy_(place)
            elif sparse:
                p.grad = place.to_sparse(1).to(p.device, p.dtype)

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
