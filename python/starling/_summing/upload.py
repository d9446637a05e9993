"""Sends the vector of a task to the agent, beginning while the last backward pass still runs."""

from __future__ import annotations

import threading
from contextlib import nullcontext
from functools import partial
from typing import Any

import torch

from . import codes
from .channel import Channel
from .gradients import DEVICE_BUCKET
from .vector import Vector

MIN_PARTS = 4  # of a vector that has enough buckets


class Upload:
    """The vectors of one loop, one after another.

    A script may change a gradient after its backward pass, or have several passes. The gradients that have left early
    are therefore compared again at the end. If one differs, all are sent anew, and none leaves early from then on.
    """

    def __init__(self, vector: Vector, channel: Channel, may_overlap: bool = True) -> None:
        self.vector = vector
        self._channel = channel
        self._buckets = vector.gradients.buckets
        has_hooks = hasattr(torch.Tensor, "register_post_accumulate_grad_hook")
        self._overlaps = may_overlap and has_hooks and len(self._buckets) > 1
        self._on_host = vector.parameters[0].device.type == "cpu"  # elsewhere a copy waits for the backward pass
        self._hooks: list[Any] = []
        self._lock = threading.Lock()  # each device has a thread for its backward pass
        self.begin(codes.EXACT)

    def begin(self, bits: int) -> None:
        """Begin a task."""
        self.release()
        self._bits = bits
        self._coded = 0  # buckets
        self._unsent = 0  # of their bytes, which lie at the start of the vector's memory
        self._pending: set[int] = set()  # the parameters that the backward pass has yet to reach
        self._checksums: list[Any] = []  # of the first gradients, when they were complete
        self.is_finite = True

    def overlap(self) -> None:
        """Send gradients as the next backward pass completes them."""
        for i, p in enumerate(self.vector.parameters if self._overlaps else ()):
            if p.requires_grad:
                self._pending.add(i)
                self._hooks.append(p.register_post_accumulate_grad_hook(partial(self._complete, i)))

    def release(self) -> None:
        """End the effect of overlap."""
        while self._hooks:
            self._hooks.pop().remove()

    def finish(self) -> Any:
        """Send all but the end of the vector, and return that."""
        self.release()
        if self._has_changed():
            self._overlaps = False
            self._channel.tell("part", b"", again=True)
            self.begin(self._bits)
        self._code(len(self.vector.parameters))
        self._append(self.vector.figures.view(torch.int8))
        return self.vector.memory[: self._unsent]

    def _complete(self, index: int, _: Any) -> None:
        parameters, checksums = self.vector.parameters, self._checksums
        with self._lock, self._channel.copying() if self._on_host else nullcontext():
            self._pending.discard(index)
            while len(checksums) < len(parameters) and len(checksums) not in self._pending:
                checksums.append(_checksum(parameters[len(checksums)]))
            self._code(len(checksums))

    def _has_changed(self) -> bool:
        if not self._checksums:
            return False
        device = self._checksums[0].device
        both = [*self._checksums, *map(_checksum, self.vector.parameters[: len(self._checksums)])]
        return not torch.equal(*torch.stack([each.to(device) for each in both]).view(torch.int32).chunk(2))

    def _code(self, complete: int) -> None:
        """Code the buckets that hold only the first gradients."""
        part = codes.size_of(min(self.vector.size // MIN_PARTS, DEVICE_BUCKET), self._bits)
        while self._coded < len(self._buckets) and self._buckets[self._coded].spans[-1].parameter < complete:
            values = self.vector.gradients.gather(self._buckets[self._coded], codes.type_of(self._bits))
            data = self._append(codes.encode(values, self._bits))
            self.is_finite &= codes.is_finite(data, self._bits)
            self._coded += 1
            if self._unsent >= part and self._coded < len(self._buckets):
                self._channel.tell("part", self.vector.memory[: self._unsent])
                self._unsent = 0

    def _append(self, data: Any) -> Any:
        place = self.vector.data[self._unsent : self._unsent + len(data)]
        self._unsent += len(data)
        return place.copy_(data)


def _checksum(p: Any) -> Any:
    if p.grad is None:
        return torch.zeros((), dtype=torch.float32, device=p.device)
    return p.grad.detach().sum(dtype=torch.float32)
