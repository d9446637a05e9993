"""Moves the elements of a PyTorch module between its tensors and the agent's memory."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Sequence
from typing import Any, cast

import torch
from torch import nn

from .._agent.spans import Span
from .._devices.transfers import Transfers, is_queued
from ..link import Refused
from ..model import DTYPES, Model, Tensor

log = logging.getLogger("starling")


class Elements(Model):
    """The part of a Module that reads and writes. Module chooses the tensors, and sets these attributes."""

    supports_spans = True

    _owners: list[tuple[nn.Module, str]]  # the layer and the attribute of each tensor
    _last: list[torch.Tensor]  # each tensor as it was last found there
    _stand_ins: dict[int, torch.Tensor]  # by index: what the agent sees of a buffer after the script has resized it
    _resized: set[int]
    _transfers: Transfers

    def view(self, memory: Any, offset: int, tensor: Tensor) -> torch.Tensor:
        dtype = getattr(torch, next(name for name, short in DTYPES.items() if short == tensor.dtype))
        size = torch.Size(tensor.shape)
        return torch.frombuffer(memory, dtype=dtype, count=size.numel(), offset=offset).view(size)

    def _slot_view(self, span: Span, slot: Any) -> torch.Tensor:
        return self.view(slot, span.at, self.tensors[span.tensor]._replace(shape=(span.stop - span.start,)))

    def _tensor(self, i: int) -> torch.Tensor:
        """Return tensor i. Pruning and parametrisation move a parameter, and leave a computed tensor at its name."""
        owner, key = self._owners[i]
        now = owner._parameters.get(key, owner._buffers.get(key))
        if now is not None:
            self._last[i] = now
        return self._last[i]

    def read(self, i: int) -> torch.Tensor:
        now = self._tensor(i).data
        if i not in self._stand_ins or now.shape == self._stand_ins[i].shape:
            return now
        if i not in self._resized and self.tensors[i].policy != "keep":
            log.warning('the buffer "%s" has changed its shape, and is no longer averaged', self.tensors[i].name)
        self._resized.add(i)
        return self._stand_ins[i]

    def _may_move(self, i: int, place: torch.Tensor) -> bool:
        """Leave a small buffer where it can be resized, and any tensor in its layout."""
        now = self._tensor(i)
        return i not in self._stand_ins and (now.stride() == place.stride() or now.dtype != place.dtype)

    def write(self, i: int, value: torch.Tensor) -> None:
        now = self._tensor(i)
        if now.device != value.device or now.dtype != value.dtype:
            raise Refused(
                "model",
                f'"{self.tensors[i].name}" is {type_name(now.dtype)} on {now.device} now: move and convert the '
                "model before starling gets it, not after",
            )
        now.data = value

    def same(self, a: torch.Tensor, b: torch.Tensor) -> bool:
        return a.data_ptr() == b.data_ptr()

    def copy(self, to: torch.Tensor, value: torch.Tensor) -> None:
        to, value = _writable(to, value)
        if to.is_inference():
            with cast(Any, torch).inference_mode():
                to.copy_(value)
        else:
            to.copy_(value)

    def read_spans(self, spans: Sequence[Span], slot: Any) -> None:
        self.copy_out((place, view) for view, place in self._pairs(spans, slot))

    def write_spans(self, spans: Sequence[Span], slot: Any) -> None:
        self.copy_in(self._pairs(spans, slot))

    def copy_out(self, copies: Iterable[tuple[Any, Any]]) -> None:
        together = []
        for to, value in copies:
            if is_queued(value) and not to.is_inference():
                together.append((to, value))
            else:
                self.copy(to, value)
        if together:  # otherwise the deferred values can wait
            self._transfers.read(together)

    def copy_in(self, copies: Iterable[tuple[Any, Any]]) -> None:
        together = []
        for to, value in copies:
            if is_queued(to) and not to.is_inference():
                together.append(_writable(to, value))
            else:
                self.copy(to, value)
        self._transfers.write(together)


def _writable(to: torch.Tensor, value: torch.Tensor) -> tuple[torch.Tensor, torch.Tensor]:
    """Narrow a copy to an expanded tensor, which has one element for a whole axis."""
    for axis, stride in enumerate(to.stride()):
        if stride == 0 and to.shape == value.shape:
            to, value = to.narrow(axis, 0, 1), value.narrow(axis, 0, 1)
    return to, value


def type_name(dtype: torch.dtype) -> str:
    """Return the name of a type without its module."""
    return str(dtype).replace("torch.", "")
