"""Spans of a divided model, and the saved state of a group."""

from __future__ import annotations

import itertools

import numpy as np
import pytest
from starling import Arrays, Refused, Tensor, archive
from starling.division import Division, Slice, cut, module_order
from starling.stream import Stream


@pytest.mark.parametrize("seed", range(40))
def test_the_pieces_of_a_span_are_its_elements(seed: int) -> None:
    draw = np.random.default_rng(seed)
    shape = tuple(draw.integers(1, 7, seed % 4).tolist())
    values = np.arange(1, 1 + np.prod(shape, dtype=int)).reshape(shape)
    edges = [[0, *sorted(draw.integers(size + 1, size=draw.integers(3)).tolist()), size] for size in shape]
    boxes = list(itertools.product(*(zip(e, e[1:]) for e in edges)))
    division = Division([[Slice(Tensor("w", shape, "I64", "keep"), box, True)] for box in boxes])
    start, stop = sorted(draw.choice(values.size + 1, 2, replace=False))
    flat = np.zeros(stop - start, int)
    for piece in division.pieces(0, start, flat):
        piece.place[...] += cut(cut(values, boxes[piece.ranks[0]]), piece.box)
    assert flat.tolist() == values.flatten()[start:stop].tolist()


def test_overlapping_slices_are_refused() -> None:
    with pytest.raises(Refused, match='shard "w" in different ways'):
        Division([[Slice(Tensor("w", (4,), "F32", "average"), (bounds,), True)] for bounds in [(0, 4), (2, 4)]])


def test_interleaved_stages_get_the_order_of_the_whole_model() -> None:
    by_rank = ["embed.w", "h.0.w", "h.0.b", "h.10.w", "scale", "h.9.w", "head.w"]
    assert module_order(by_rank) == ["scale", "embed.w", "h.0.w", "h.0.b", "h.9.w", "h.10.w", "head.w"]


def test_state_that_ranks_share_is_stored_once() -> None:
    model, moments = Arrays({}), np.arange(10_000.0)
    states = [{"common": {"x": moments}, "own": {"x": rank}} for rank in range(3)]
    sections = [archive.sections({key: archive.Entry.of(s, model) for key, s in own.items()}) for own in states]
    blob = b"".join(archive.join(sections))
    assert len(blob) < 1.1 * moments.nbytes
    for rank, ranks, own in [(0, 3, 0), (2, 3, 2), (1, 2, 0), (0, 1, 0)]:
        entries = archive.decode(Stream.of(blob), rank, ranks)
        assert entries["own"].load(model) == {"x": own}
        assert (entries["common"].load(model)["x"] == moments).all()
