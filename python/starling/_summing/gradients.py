"""Reads and writes the gradients of some parameters, a bucket at a time."""

from __future__ import annotations

from typing import Any, NamedTuple

import torch

from . import codes

# The values in a bucket. On the host it stays in the cache, and on a device it pays for its kernels.
HOST_BUCKET = 1 << 18
DEVICE_BUCKET = 1 << 21


class Span(NamedTuple):
    """The values of one gradient in one bucket."""

    parameter: int
    in_gradient: slice
    in_bucket: slice


class Bucket(NamedTuple):
    """Whole blocks of the vector."""

    size: int
    spans: list[Span]


class Gradients:
    """Each gradient begins with a new block, because its values may be much smaller than those before it."""

    def __init__(self, parameters: list[Any]) -> None:
        self.parameters = parameters
        self.size = 0
        limit = HOST_BUCKET if parameters[0].device.type == "cpu" else DEVICE_BUCKET
        spans: dict[int, list[Span]] = {}
        for i, p in enumerate(parameters):
            first = 0
            while first < p.numel():
                number, at = divmod(self.size + first, limit)
                count = min(p.numel() - first, limit - at)
                spans.setdefault(number, []).append(Span(i, slice(first, first + count), slice(at, at + count)))
                first += count
            self.size += first + -first % codes.BLOCK
        self.buckets = [Bucket(min(limit, self.size - number * limit), each) for number, each in spans.items()]
        self._flat: Any = None  # the gradient that continues in the next bucket

    def gather(self, bucket: Bucket, dtype: Any) -> Any:
        """Return a copy of a bucket, on its device. The calls must begin with the first bucket, and skip none."""
        values = torch.zeros(bucket.size, dtype=dtype, device=self._device_of(bucket))
        for span in bucket.spans:
            p = self.parameters[span.parameter]
            if span.in_gradient.start == 0:
                self._flat = None if p.grad is None else _flattened(p.grad.detach())
            if self._flat is not None:
                values[span.in_bucket].copy_(self._flat[span.in_gradient])
            if span.in_gradient.stop == p.numel():
                self._flat = None
        return values

    def decode(self, data: Any, bits: int, dense: list[float], sparse: list[float]) -> None:
        """Set the gradients from the bytes of all buckets. One that no peer has used is None, as on one machine."""
        for bucket in self.buckets:
            size = codes.size_of(bucket.size, bits)
            values = codes.decode(data[:size].to(self._device_of(bucket)), bits)
            data = data[size:]
            for i, in_gradient, in_bucket in bucket.spans:
                p = self.parameters[i]
                if not dense[i] and not sparse[i]:
                    p.grad = None
                    continue
                if in_gradient.start == 0:
                    gradient = _room_for(p)
                gradient.view(-1)[in_gradient].copy_(values[in_bucket])
                if in_gradient.stop == p.numel():
                    p.grad = _laid_out_like(p, gradient) if dense[i] else gradient.to_sparse(1)

    def _device_of(self, bucket: Bucket) -> Any:
        return self.parameters[bucket.spans[0].parameter].device


def _flattened(gradient: Any) -> Any:
    return (gradient.to_dense() if gradient.is_sparse else gradient).reshape(-1)


def _room_for(p: Any) -> Any:
    """Return a contiguous tensor for a parameter's gradient."""
    if p.grad is not None and not p.grad.is_sparse and p.grad.is_contiguous():
        return p.grad.detach()
    return torch.empty(p.shape, dtype=p.dtype, device=p.device)


def _laid_out_like(p: Any, gradient: Any) -> Any:
    return gradient if p.stride() == gradient.stride() else torch.empty_like(p).copy_(gradient)
