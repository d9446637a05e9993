"""Copies coded buckets to the agent in a thread of its own, so that the backward pass waits for neither."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import torch

from .._clock.overhead import overhead
from .._devices.transfers import Transfers, is_queued, wait_for


class Sender:
    """The thread uses the channel from the first call of add until wait has returned."""

    def __init__(self, send: Callable[[Any, Transfers], None]) -> None:
        """send copies some bytes from their device, and passes them on."""
        self._send = send
        self._transfers = Transfers()
        self._streams: dict[Any, Any] = {}  # by device
        self._thread: ThreadPoolExecutor | None = None
        self._jobs: list[Future[int]] = []

    def add(self, device: Any, code: Callable[[], Any]) -> None:
        """Queue the kernels of code on the current stream, and send its result when they have run."""
        backend = getattr(torch, device.type, None)
        if device.type != "cpu" and hasattr(backend, "stream") and hasattr(backend, "Event"):
            began = _record(backend, device)
            data = code()
            self._submit(self._send_when_ready, backend, data, began, _record(backend, device))
            return
        if device.type != "cpu":  # Apple's GPUs have one stream, which only the script's threads may use
            wait_for(torch.empty(0, device=device))
        with overhead.copying():
            data = code()
            self._submit(self._send_from_host, data.cpu() if is_queued(data) else data)

    def wait(self) -> None:
        """Wait until all has been sent, and end the thread."""
        thread, self._thread = self._thread, None
        jobs, self._jobs = self._jobs, []
        if thread is not None:
            thread.shutdown()
            overhead.add_copying(sum(job.result() for job in jobs))

    def _submit(self, job: Callable[..., int], *args: Any) -> None:
        if self._thread is None:
            self._thread = ThreadPoolExecutor(1, "starling-sender")
        self._jobs.append(self._thread.submit(job, *args))

    # The jobs return the nanoseconds that their coding has taken on a device.

    def _send_from_host(self, data: Any) -> int:
        self._send(data, self._transfers)
        return 0

    def _send_when_ready(self, backend: Any, data: Any, began: Any, ended: Any) -> int:
        """The copy has ended when this returns, so the script's stream may then reuse the memory of data."""
        backend.set_device(data.device)  # a new thread would otherwise take memory on the first device
        if data.device not in self._streams:
            self._streams[data.device] = backend.Stream(data.device)
        ended.synchronize()
        with backend.stream(self._streams[data.device]):
            self._send(data, self._transfers)
        return round(1e6 * float(began.elapsed_time(ended)))


def _record(backend: Any, device: Any) -> Any:
    event = backend.Event(enable_timing=True)
    event.record(backend.current_stream(device))
    return event
