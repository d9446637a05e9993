"""Taking the samples of a loader before they are collated."""

from contextlib import nullcontext

import pytest
import torch
from defeat import warning_of
from starling._hooks import fetching
from torch.utils.data import DataLoader, TensorDataset, dataloader


class OddRows:
    def __init__(self, lazily):
        self.lazily = lazily
        self.indexes = []

    def restart(self):
        self.indexes = []

    def leave(self):
        self.is_left = True

    def drawing(self):
        return nullcontext()

    def next(self, draw):
        drawn = draw(self.lazily)
        self.indexes.append(drawn.indexes)
        return drawn.collate(drawn.read(range(1, drawn.size, 2)))


@pytest.fixture
def restored(monkeypatch):
    for name in fetching.METHODS:
        monkeypatch.setattr(dataloader._BaseDataLoaderIter, name, getattr(dataloader._BaseDataLoaderIter, name))


@pytest.mark.parametrize(("workers", "lazily"), [(0, False), (0, True), (1, True)])
@pytest.mark.parametrize("dtype", [torch.float32, torch.bfloat16])
def test_a_reader_chooses_the_rows_of_each_batch(restored, workers, lazily, dtype):
    reader = OddRows(lazily)
    assert fetching.intercept(lambda _: reader)
    loader = DataLoader(TensorDataset(torch.arange(7.0).to(dtype)), 4, num_workers=workers)
    assert [(rows.tolist(), rows.dtype) for (rows,) in loader] == [([1, 3], dtype), ([5], dtype)]
    assert reader.indexes == [[0, 1, 2, 3], [4, 5, 6]]
    assert reader.is_left


def test_a_moved_method_leaves_the_loaders_as_they_are(restored, monkeypatch):
    base = dataloader._BaseDataLoaderIter
    before = base.__next__
    monkeypatch.delattr(base, "_next_index")
    with warning_of(fetching.FETCH):
        assert not fetching.intercept(print)
    assert base.__next__ is before
