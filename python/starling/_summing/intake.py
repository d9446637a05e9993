"""Finds a place for each tensor of another peer's state, and then fills those places a piece at a time."""

from __future__ import annotations

import math
from collections.abc import Mapping
from contextlib import AbstractContextManager
from typing import Any

import torch

from .._checks.watch import local
from .._devices.paged import settled
from .._distributed.division import Box, whole
from .._distributed.local import box_of
from .._hooks import loading
from .portable import PIECE, Slot
from .wires import Read


class Joined(Slot):
    """A vector that begins with the values of some others, and has zeros after them."""

    def __init__(self, dtype: Any, size: int, parts: list[Slot]) -> None:
        super().__init__(0, dtype, (size,))
        self.parts = parts


class Intake:
    """The tensors of one state at one rank. None of this peer's changes before write."""

    def __init__(self, read: Read) -> None:
        self._read = read
        self._places: list[tuple[Any, Box, Slot]] = []
        self._taken: set[tuple[Any, int]] = set()  # their devices and addresses

    def into(self, own: Any, slot: Slot) -> Any:
        """Make a tensor the place of a slot with its shape, and return it."""
        self._places.append((own, box_of("a tensor of the state", own), slot))
        self._taken.add(_address(own))
        return own

    def place(self, theirs: Any, own: Any, parameter: Any = None) -> Any:
        """Return nested containers with tensors in place of their slots.

        Those are the tensors at the same positions in own, as far as they fit. A further one is on the device of a
        parameter, or else on the host. Scalars are always new, because a loader may compare them with its own.
        """
        if isinstance(theirs, dict):
            known = own if isinstance(own, Mapping) else {}
            return {key: self.place(value, known.get(key), parameter) for key, value in theirs.items()}
        if isinstance(theirs, (list, tuple)):
            items = [*(own if isinstance(own, (list, tuple)) else ()), *[None] * len(theirs)]
            return type(theirs)(self.place(value, item, parameter) for value, item in zip(theirs, items))
        if not isinstance(theirs, Slot):
            return theirs
        if theirs.is_sparse or not theirs.shape:
            return self._on_host(theirs)
        if self._fits(own, theirs):
            return self.into(own, theirs)
        if parameter is None:
            return self._on_host(theirs)
        if parameter.shape == theirs.shape:  # it has the shards and the strides of its parameter
            return self.into(torch.empty_like(parameter, dtype=theirs.dtype), theirs)
        return self.into(torch.empty(theirs.shape, dtype=theirs.dtype, device=local(parameter).device), theirs)

    def _fits(self, own: Any, slot: Slot) -> bool:
        if not isinstance(own, torch.Tensor) or own.is_sparse or own.is_meta or own.shape != slot.shape:
            return False
        has_type = own.dtype == slot.dtype or own.is_floating_point() and slot.dtype.is_floating_point
        has_own_memory = 0 not in local(own).stride() and _address(own) not in self._taken
        return has_type and (has_own_memory or not local(own).numel())

    def _on_host(self, slot: Slot) -> Any:
        tensor = torch.empty(slot.shape, dtype=slot.dtype, device="cpu")
        self._fill(tensor, whole(slot.shape), slot)
        return tensor.to_sparse(1) if slot.is_sparse else tensor

    def lending(self) -> AbstractContextManager[None]:
        """Make deepcopy return the places themselves. The loaders of bitsandbytes and of moving averages call it."""
        return loading.lending([own for own, _, _ in self._places])

    def write(self) -> None:
        """Overwrite all places."""
        for own, box, slot in self._places:
            self._fill(local(settled(own)), box, slot)

    def _fill(self, target: Any, box: Box, slot: Slot) -> None:
        """Copy a box of a slot to a tensor with the shape of that box."""
        if not target.numel():
            return
        if isinstance(slot, Joined):
            for part in slot.parts:
                self._fill(target[: part.shape[0]], whole(part.shape), part)
                target = target[part.shape[0] :]
            target.zero_()
        elif slot.size <= PIECE:
            values = torch.frombuffer(self._read(slot.offset, slot.size), dtype=slot.dtype).view(slot.shape)
            target.copy_(values[tuple(slice(*each) for each in box)])
        elif rows := PIECE // (slot.size // slot.shape[0]):
            for i, piece in enumerate(target.split(rows)):
                self._fill(piece, ((0, len(piece)), *box[1:]), slot.rows(box[0][0] + i * rows, len(piece)))
        else:
            for i, row in enumerate(target):
                self._fill(row, box[1:], Slot(slot.rows(box[0][0] + i, 1).offset, slot.dtype, slot.shape[1:]))


def _address(tensor: Any) -> tuple[Any, int]:
    return local(tensor).device, local(tensor).data_ptr()


def cut(parts: list[Slot], first: int, size: int) -> Joined:
    """Return a range of the vector that some slots form together."""
    overlaps = []
    end = first + size
    for part in parts:
        length = math.prod(part.shape)
        if (count := min(end, length) - max(first, 0)) > 0:
            overlaps.append(Slot(part.offset, part.dtype, (length,)).rows(max(first, 0), count))
        first -= length
        end -= length
    return Joined(parts[0].dtype, size, overlaps)
