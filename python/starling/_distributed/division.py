"""Which rank of a process group holds which elements of a model."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np

from ..link import Refused
from ..model import Tensor

Box = tuple[tuple[int, int], ...]  # the range [start, stop) in each dimension
UNIQUE_NAMES = (
    "if ranks hold different layers, keep each layer's name in the whole model, for example with torch.nn.ModuleDict"
)


class Slice(NamedTuple):
    """The elements of a tensor at one rank, which may be all or none."""

    tensor: Tensor
    box: Box
    distributed: bool  # the tensor is a DTensor


class Piece(NamedTuple):
    """The intersection of a span and a slice."""

    ranks: list[int]  # that hold a replica
    name: str
    box: Box  # within the slice
    place: Any  # the corresponding view of the span's buffer

    def fill(self, data: Any) -> None:
        """Copy bytes to the place."""
        self.place[...] = np.frombuffer(data, self.place.dtype).reshape(self.place.shape)


class Division:
    """The tensors of the whole model, and the ranks that hold them."""

    def __init__(self, shards: Sequence[Sequence[Slice]]) -> None:
        """Combine the slices of each rank, or refuse them."""
        self.slices = self.shards = slices = shards  # shards is the released name
        tensors: dict[str, Tensor] = {}
        self._holders: dict[str, dict[Box, list[int]]] = {}
        for rank, own in enumerate(slices):
            for tensor, box, _ in own:
                first = tensors.setdefault(tensor.name, tensor)
                if (first.shape, first.dtype) != (tensor.shape, tensor.dtype):
                    raise Refused(
                        "model",
                        f'"{tensor.name}" is {tensor.dtype} {list(tensor.shape)} at rank {rank} and {first.dtype} '
                        f"{list(first.shape)} at a lower rank: {UNIQUE_NAMES}",
                    )
                self._holders.setdefault(tensor.name, {}).setdefault(box, []).append(rank)
        for name, holders in self._holders.items():
            if sum(size_of(box) for box in holders) != math.prod(tensors[name].shape):
                raise Refused("model", f'ranks shard "{name}" in different ways: {UNIQUE_NAMES}')
        self.split = any(len(own) != len(tensors) for own in slices)  # ranks have different layers
        self.replicated = not self.split and not any(each.distributed for own in slices for each in own)
        self.tensors = [tensors[name] for name in (module_order(list(tensors)) if self.split else tensors)]

    def replicas(self) -> Iterator[tuple[str, list[int]]]:
        """Yield the tensor's name and the holders of each distinct slice."""
        return ((name, ranks) for name, holders in self._holders.items() for ranks in holders.values())

    def read_from(self, rank: int) -> list[Slice]:
        """Return the slices of a rank that no lower rank has."""
        return [each for each in self.slices[rank] if self._holders[each.tensor.name][each.box][0] == rank]

    def pieces(self, tensor: int, start: int, flat: Any) -> Iterator[Piece]:
        """Divide a flat array, which stands for a tensor's elements from start on, among the slices."""
        name, shape = self.tensors[tensor][:2]
        for box in boxes(shape, start, start + len(flat)):
            size = size_of(box)
            array, flat = flat[:size].reshape(shape_of(box)), flat[size:]
            for held, ranks in self._holders[name].items():
                common = tuple((max(a, c), min(b, d)) for (a, b), (c, d) in zip(box, held))
                if all(low < high for low, high in common):
                    yield Piece(ranks, name, _within(common, held), cut(array, _within(common, box)))


def boxes(shape: Sequence[int], start: int, stop: int) -> Iterator[Box]:
    """Yield boxes that cover elements [start, stop) in row-major order."""
    if not shape:
        yield ()
        return
    row = math.prod(shape[1:])
    while start < stop:
        index, offset = divmod(start, row)
        if offset == 0 and stop - start >= row:
            yield ((index, stop // row), *whole(shape[1:]))
            start = stop // row * row
        else:
            for box in boxes(shape[1:], offset, min(row, stop - index * row)):
                yield ((index, index + 1), *box)
            start += row - offset


def whole(shape: Sequence[int]) -> Box:
    """Return the box of all elements."""
    return tuple((0, size) for size in shape)


def shape_of(box: Box) -> tuple[int, ...]:
    """Return the size of a box in each dimension."""
    return tuple(stop - start for start, stop in box)


def size_of(box: Box) -> int:
    """Return the number of elements in a box."""
    return math.prod(shape_of(box))


def cut(array: Any, box: Box) -> Any:
    """Return a view of an array or tensor."""
    return array[(*(slice(*bounds) for bounds in box), ...)]


def _within(box: Box, outer: Box) -> Box:
    return tuple((start - origin, stop - origin) for (start, stop), (origin, _) in zip(box, outer))


def module_order(names: Sequence[str]) -> list[str]:
    """Order names as an undivided module would: its own tensors, then submodules by number or by first appearance."""
    seen: dict[tuple[str, ...], int] = {}

    def key(name: str) -> list[tuple[bool, int]]:
        path = tuple(name.split("."))
        return [
            (depth < len(path), int(part) if part.isdecimal() else seen.setdefault(path[:depth], len(seen)))
            for depth, part in enumerate(path, 1)
        ]

    return sorted(names, key=key)
