"""Sends the vector of a task to the agent, beginning while the last backward pass still runs."""

from __future__ import annotations

import threading
import time
from functools import partial
from typing import Any

import torch

from .._clock.overhead import overhead
from .._devices.transfers import Transfers
from . import codes
from .channel import Channel
from .gradients import Bucket
from .sender import Sender

TIMED_TASKS = 3  # that show whether a backward pass on the host lasts long enough to hide anything


class Upload:
    """The vectors of one loop, one after another.

    A script may change a gradient after its backward pass, or have several passes. The gradients that have left early
    are therefore compared again at the end. If one differs, all are sent anew, and none leaves early from then on.
    """

    def __init__(self, channel: Channel, may_overlap: bool = True) -> None:
        self.vector = channel.vector
        self.channel = channel
        self._gradients = self.vector.gradients
        self._buckets = self._gradients.buckets
        has_hooks = hasattr(torch.Tensor, "register_post_accumulate_grad_hook")
        self._overlaps = may_overlap and has_hooks and len(self._buckets) > 1
        self._hooks: list[Any] = []
        self._lock = threading.Lock()  # each device has a thread for its backward pass
        self._sender = Sender(self._send)
        self._began = 0  # the script's time when the first bucket left early
        self._gains: list[int] = []  # the time that the first tasks have hidden, less that of comparing
        self.begin(codes.EXACT)

    def begin(self, bits: int) -> None:
        """Begin a task."""
        self.release()
        self._bits = codes.EXACT if self.channel.is_plain else bits
        self._pending: set[int] = set()  # the parameters that the backward pass has yet to reach
        self._complete = 0  # the parameters before the first of those
        self._checksums: list[Any] = []  # of the buckets that have left early
        self.is_finite = True  # as far as the agent does not check that

    def overlap(self) -> None:
        """Send gradients as the next backward pass completes them."""
        for i, p in enumerate(self.vector.parameters if self._overlaps and self.channel.is_open else ()):
            if p.requires_grad:
                self._pending.add(i)
                self._hooks.append(p.register_post_accumulate_grad_hook(partial(self._after_gradient, i)))

    def pause(self) -> None:
        """Wait until the buckets of a backward pass have left, so that their time is not taken for the script's."""
        with overhead.copying():
            self._sender.wait()

    def release(self) -> None:
        """End the effect of overlap."""
        while self._hooks:
            self._hooks.pop().remove()
        self._sender.wait()

    def withdraw(self) -> None:
        """Begin the task anew."""
        self.release()
        self.channel.withdraw()
        self.begin(self._bits)

    def finish(self) -> None:
        """Send all but the end of the vector, which Channel.submit does."""
        with overhead.copying():
            self.release()
            if not self.channel.is_open:
                return
            if self._checksums and self._has_changed():
                self._overlaps = False
                self.withdraw()
            for bucket in self._buckets[len(self._checksums) :]:
                self.channel.flush()
                if self.channel.is_plain:
                    self._copy(bucket)
                else:
                    self._put(self._code(bucket), self.vector.transfers)
            for part in self.vector.figures.split(self._gradients.limit):
                self.channel.room(4 * len(part)).copy_(part.view(torch.int8))

    def _after_gradient(self, index: int, _: Any) -> None:
        with self._lock:
            self._pending.discard(index)
            while self._complete < len(self.vector.parameters) and self._complete not in self._pending:
                self._complete += 1
            while (number := len(self._checksums)) < len(self._buckets) - 1:  # the last one joins the figures
                if self._buckets[number].spans[-1].parameter >= self._complete:
                    return
                self._send_early(self._buckets[number])

    def _send_early(self, bucket: Bucket) -> None:
        if not self._checksums:
            self._began = overhead.script_time()
        if self.channel.is_plain:
            with overhead.copying():
                self._copy(bucket, checks=True)
                self.channel.flush()
        else:
            self._sender.add(self._gradients.device_of(bucket), partial(self._code, bucket, checks=True))

    def _has_changed(self) -> bool:
        hidden, began = overhead.script_time() - self._began, time.perf_counter_ns()
        now, values = [], self._empty(self._buckets[0])  # new memory for each would cost more than the copy
        for bucket in self._buckets[: len(self._checksums)]:
            if values.device != self._gradients.device_of(bucket):
                values = self._empty(bucket)
            self._gradients.gather(bucket, values)  # only the last bucket is shorter, and it never leaves early
            now.append(_checksum(values))
        both = torch.stack([each.to(now[0].device) for each in (*self._checksums, *now)])
        has_changed = not torch.equal(*both.chunk(2))
        if self.vector.is_on_host and len(self._gains) < TIMED_TASKS:
            self._gains.append(hidden - (time.perf_counter_ns() - began))
            self._overlaps = len(self._gains) < TIMED_TASKS or max(self._gains) > 0
        return has_changed

    def _empty(self, bucket: Bucket) -> Any:
        return torch.empty(bucket.size, dtype=torch.float32, device=self._gradients.device_of(bucket))

    def _gather(self, bucket: Bucket, values: Any, checks: bool) -> None:
        self._gradients.gather(bucket, values)
        if checks:
            self._checksums.append(_checksum(values))

    def _copy(self, bucket: Bucket, checks: bool = False) -> None:
        self._gather(bucket, self.channel.room(4 * bucket.size).view(torch.float32), checks)

    def _code(self, bucket: Bucket, checks: bool = False) -> Any:
        self._gather(bucket, values := self._empty(bucket), checks)
        if self.vector.factor != 1:
            values.mul_(self.vector.factor)
        return codes.encode(values.to(codes.type_of(self._bits)), self._bits)

    def _put(self, data: Any, transfers: Transfers) -> None:
        room = self.channel.room(len(data))
        transfers.read([(room, data)])
        if not self.channel.is_shared:
            self.is_finite &= codes.is_finite(room, self._bits)

    def _send(self, data: Any, transfers: Transfers) -> None:
        self._put(data, transfers)
        self.channel.flush()


def _checksum(values: Any) -> Any:
    """Add the bits as integers, so that the smallest change counts beside the largest value."""
    return values.view(torch.int64).sum()
