"""Counting the steps of a peer with a smaller batch."""

from starling._agent import board
from starling._clock.units import Shape, Unit, rows_of
from torch.utils.data import BatchSampler, DataLoader


def test_a_note_that_arrives_late_is_still_read(monkeypatch):
    unit = Unit()
    for note in None, [5000, 16, 1]:
        monkeypatch.setattr(board, "read", lambda _, note=note: note)
        for _ in range(300):
            unit.compare(Shape(10_000, 8, 1))
    assert unit.scale == 0.5


def test_the_rows_of_a_loader_whose_sampler_yields_batches():
    assert rows_of(DataLoader(range(8), None, sampler=BatchSampler(range(8), 4, False))) == 4
