"""Reads and writes the gradients of some parameters, a bucket at a time."""

from __future__ import annotations

from typing import Any, NamedTuple

import torch

from .._devices.transfers import copy_all
from . import codes

# The values in a bucket. On the host it stays in the cache, and on a device it pays for its kernels.
HOST_BUCKET = 1 << 19
DEVICE_BUCKET = 1 << 21
MANY_BUCKETS = 16  # on the host; a longer gradient has larger ones, which need fewer messages


class Span(NamedTuple):
    """The values of one gradient in one bucket."""

    parameter: int
    first: int  # in the gradient
    length: int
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
        self.limit = DEVICE_BUCKET
        if parameters[0].device.type == "cpu":
            is_long = sum(p.numel() for p in parameters) > MANY_BUCKETS * HOST_BUCKET
            self.limit = 2 * HOST_BUCKET if is_long else HOST_BUCKET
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
        self.buckets = [Bucket(min(self.limit, self.size - i * self.limit), each) for i, each in spans.items()]
        self._flat: Any = None  # the gradient that continues in the next bucket
        self._paddings: dict[tuple[Any, Any, int], Any] = {}

    def device_of(self, bucket: Bucket) -> Any:
        """Return the device that codes a bucket."""
        return self.parameters[bucket.spans[0].parameter].device

    def gather(self, bucket: Bucket, out: Any) -> None:
        """Copy a bucket with one kernel. The calls must begin with the first bucket, and skip none."""
        device, pieces, flat = out.device, [], self._flat
        with torch.no_grad():
            for i, first, count, ends, padding in bucket.spans:
                if first == 0:
                    flat = _flattened(self.parameters[i].grad)
                if flat is None:
                    piece = out.new_zeros(count)
                else:
                    piece = flat if first == 0 and ends else flat[first : first + count]
                pieces.append(piece if piece.device == device else piece.to(device))
                if padding:
                    pieces.append(self._padding(piece.dtype, device, padding))
            self._flat = None if bucket.spans[-1].ends else flat
            torch.cat(pieces, out=out)

    def _padding(self, dtype: Any, device: Any, count: int) -> Any:
        key = dtype, device, count
        if key not in self._paddings:
            self._paddings[key] = torch.zeros(count, dtype=dtype, device=device)
        return self._paddings[key]

    def scatter(self, bucket: Bucket, values: Any) -> None:
        """Overwrite the gradients in a bucket, and make them dense. The buckets may come in any order."""
        sizes = [size for span in bucket.spans for size in (span.length, span.padding)]
        with torch.no_grad():
            copy_all(self.views(bucket), values.split_with_sizes(sizes)[::2])

    def views(self, bucket: Bucket) -> list[Any]:
        """Return the values of each span. Their gradients become dense and contiguous."""
        views = []
        for i, first, count, ends, _ in bucket.spans:
            flat = _flat_gradient(self.parameters[i])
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
    return (gradient.to_dense() if gradient.is_sparse else gradient).flatten()


def _flat_gradient(p: Any) -> Any:
    """Return a view of a parameter's gradient, after making that dense and contiguous."""
    gradient = p.grad
    if gradient is None:
        gradient = p.grad = torch.zeros(p.shape, dtype=p.dtype, device=p.device)
    elif gradient.is_sparse or not gradient.is_contiguous():
        gradient = p.grad = _flattened(gradient).contiguous().view(p.shape)
    return gradient.flatten()
