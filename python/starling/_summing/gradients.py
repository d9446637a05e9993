"""Reads and writes the gradients of some parameters, a bucket at a time."""

from __future__ import annotations

from typing import Any, NamedTuple

import torch

from .._devices.transfers import copy_all
from . import codes

# The values in a bucket. On the host it stays in the cache, and on a device it pays for its kernels.
HOST_BUCKET = 1 << 19
DEVICE_BUCKET = 1 << 21


class Span(NamedTuple):
    """The values of one gradient in one bucket."""

    parameter: int
    first: int  # in the gradient
    count: int
    ends: bool  # it has the gradient's last value
    padding: int  # the zeros that follow it


class Bucket(NamedTuple):
    """Whole blocks of the vector."""

    size: int
    spans: list[Span]


class Gradients:
    """Each gradient begins with a new block, because its values may be much smaller than those before it."""

    def __init__(self, parameters: list[Any]) -> None:
        self.parameters = parameters
        self.size = 0
        self.limit = HOST_BUCKET if parameters[0].device.type == "cpu" else DEVICE_BUCKET
        spans: dict[int, list[Span]] = {}
        for i, p in enumerate(parameters):
            first, padding = 0, -p.numel() % codes.BLOCK
            while first < p.numel():
                number, at = divmod(self.size + first, self.limit)
                count = min(p.numel() - first, self.limit - at)
                ends = first + count == p.numel()
                spans.setdefault(number, []).append(Span(i, first, count, ends, padding if ends else 0))
                first += count
            self.size += first + padding
        self.buckets = [Bucket(min(self.limit, self.size - number * self.limit), each) for number, each in spans.items()]
        self._flat: Any = None  # the gradient that continues in the next bucket
        self._paddings: dict[tuple[Any, Any, int], Any] = {}

    def device_of(self, bucket: Bucket) -> Any:
        """Return the device that codes a bucket."""
        return self.parameters[bucket.spans[0].parameter].device

    def gather(self, bucket: Bucket, out: Any) -> None:
        """Copy a bucket with one kernel. The calls must begin with the first bucket, and skip none."""
        device, pieces = out.device, []
        for i, first, count, ends, padding in bucket.spans:
            if first == 0:
                self._flat = _flattened(self.parameters[i].grad)
            piece = self._flat if self._flat is None or first == 0 and ends else self._flat[first : first + count]
            pieces.append(out.new_zeros(count) if piece is None else piece.to(device))
            if padding:
                pieces.append(self._padding(pieces[-1].dtype, device, padding))
            if ends:
                self._flat = None
        torch.cat(pieces, out=out)

    def _padding(self, dtype: Any, device: Any, count: int) -> Any:
        key = dtype, device, count
        if key not in self._paddings:
            self._paddings[key] = torch.zeros(count, dtype=dtype, device=device)
        return self._paddings[key]

    def scatter(self, bucket: Bucket, values: Any) -> None:
        """Overwrite the gradients in a bucket, and make them dense. The buckets may come in any order."""
        sizes = [size for span in bucket.spans for size in (span.count, span.padding)]
        copy_all(self.views(bucket), values.split(sizes)[::2])

    def views(self, bucket: Bucket) -> list[Any]:
        """Return the values of each span. Their gradients become dense and contiguous."""
        views = []
        for i, first, count, ends, _ in bucket.spans:
            flat = _contiguous_gradient(self.parameters[i]).view(-1)
            views.append(flat if first == 0 and ends else flat[first : first + count])
        return views

    def restore_kinds(self, dense: list[float], sparse: list[float]) -> None:
        """Give each gradient its layout after scatter. One that no peer has used is None, as on one machine."""
        for p, is_dense, is_sparse in zip(self.parameters, dense, sparse):
            gradient = p.grad
            if gradient is None or not is_dense and not is_sparse:
                p.grad = None
            elif not is_dense:
                p.grad = gradient if gradient.is_sparse else gradient.to_sparse(1)
            elif p.stride() != gradient.stride():
                p.grad = torch.empty_like(p).copy_(gradient)


def _flattened(gradient: Any) -> Any:
    if gradient is None:
        return None
    return (gradient.to_dense() if gradient.is_sparse else gradient).detach().reshape(-1)


def _contiguous_gradient(p: Any) -> Any:
    gradient = p.grad
    if gradient is None:
        gradient = p.grad = torch.zeros(p.shape, dtype=p.dtype, device=p.device)
    elif gradient.is_sparse or not gradient.is_contiguous():
        gradient = p.grad = _flattened(gradient).contiguous().view(p.shape)
    return gradient.detach()
