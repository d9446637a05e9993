"""Taking the samples of a loader before they are collated."""

import os
import random
from contextlib import nullcontext
from functools import partial

import numpy as np
import pytest
import torch
from defeat import warning_of
from starling._declared.passes import UNCUT, Cut
from starling._hooks import fetching
from torch.utils.data import DataLoader, IterableDataset, TensorDataset, dataloader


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

    def guess(self):
        return UNCUT.collate

    def next(self, draw):
        drawn = draw(self.lazily)
        self.indexes.append(drawn.indexes)
        return drawn.batch(range(1, drawn.size, 2))


class Guesser(OddRows):
    """Takes some rows of batches of four, whatever it has guessed."""

    def __init__(self, guessed, rows):
        super().__init__(False)
        self.guessed, self.rows = guessed, rows

    def guess(self):
        return None if self.guessed is None else Cut(self.guessed, 4, 1).collate

    def next(self, draw):
        self.drawn = draw(False)
        return self.drawn.batch(self.rows)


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


def read(guessed, rows, loader):
    """Return the batches of one pass. It leaves PyTorch as it was, so that a test can make several."""
    with pytest.MonkeyPatch.context() as patch:
        for name in fetching.METHODS:
            patch.setattr(dataloader._BaseDataLoaderIter, name, getattr(dataloader._BaseDataLoaderIter, name))
        assert fetching.intercept(lambda _: Guesser(guessed, rows))
        torch.manual_seed(0)
        return list(loader)


def destructive(samples):
    return [int(sample.pop("x")[0]) for sample in samples], os.getpid()


@pytest.mark.parametrize("values", [1, fetching.SMALL_BYTES])
@pytest.mark.parametrize("guessed", [range(2, 4), range(1, 3), range(4)])
def test_a_worker_collates_unless_the_guess_is_wrong(guessed, values):
    samples = [{"x": torch.full((values,), i)} for i in range(8)]
    batches = read(guessed, range(2, 4), DataLoader(samples, 4, num_workers=1, collate_fn=destructive))
    assert [rows for rows, _ in batches] == [[2, 3], [6, 7]]
    assert {process == os.getpid() for _, process in batches} == {guessed != range(2, 4)}


@pytest.mark.slow
def test_a_spawned_worker_gets_the_guess():
    loader = DataLoader(range(8), 4, num_workers=1, multiprocessing_context="spawn")
    batches = read(range(2), range(2), loader)
    assert [rows.tolist() for rows in batches] == [[0, 1], [4, 5]]
    assert all(rows.is_shared() for rows in batches)  # as default_collate makes them in a worker


def test_without_a_guess_a_worker_sends_only_the_batch(restored):
    reader = Guesser(None, range(4))
    assert fetching.intercept(lambda _: reader)
    unpicklable = [lambda: 1] * 4
    assert list(DataLoader(unpicklable, 4, num_workers=1, collate_fn=len, multiprocessing_context="fork")) == [4]
    assert (reader.drawn.size, reader.drawn.has_samples) == (4, False)


class Noise(IterableDataset):
    def __iter__(self):
        return ((random.random(), np.random.rand(), torch.rand(()).item()) for _ in range(12))


def with_noise(samples):
    return samples, [(random.random(), np.random.rand(), torch.rand(()).item()) for _ in samples]


def test_peers_read_one_stream_and_collate_with_their_own_random_numbers():
    loader = DataLoader(Noise(), 4, num_workers=2, collate_fn=with_noise)
    first, others, whole = (read(rows, rows, loader) for rows in (range(1), range(1, 4), range(4)))
    assert [a + b for (a, _), (b, _) in zip(first, others)] == [samples for samples, _ in whole]
    numbers = [number for batch in first + others for rows in batch for row in rows for number in row]
    assert len(set(numbers)) == len(numbers) == 2 * 24 * 3
    assert read(range(1), range(1), loader) == first


class Counter:
    calls = 0

    def __call__(self, _):
        self.calls += 1
        return self.calls


def test_a_persistent_worker_keeps_the_state_of_its_collate_fn(restored):
    assert fetching.intercept(lambda _: Guesser(range(2), range(2)))
    loader = DataLoader(range(16), 4, num_workers=2, collate_fn=Counter(), persistent_workers=True)
    assert [*loader, *loader] == [1, 1, 2, 2, 3, 3, 4, 4]


def at_least(rows, samples):
    if len(samples) < rows:
        raise ValueError("too few rows")
    return samples


def test_a_collate_fn_fails_only_for_the_rows_that_the_script_gets():
    loader = DataLoader(range(4), 4, num_workers=1, collate_fn=partial(at_least, 2))
    assert read(range(1), range(2), loader) == [[0, 1]]
    with pytest.raises(ValueError, match="too few rows"):
        read(range(1), range(1), loader)


class Pinnable:
    def __init__(self, samples):
        self.samples = samples

    def pin_memory(self):
        return "pinned", self.samples


def test_pinning_a_result_of_a_worker_pins_only_its_batch():
    """The loader's thread makes this call, and runs only with a GPU."""
    result = fetching.Samples([Pinnable(0), Pinnable(1)])
    result.collated = {range(1): {"x": Pinnable([0])}}
    assert dataloader._utils.pin_memory.pin_memory(result, None) is result
    assert result.collated == {range(1): {"x": ("pinned", [0])}}
    assert isinstance(result.select([1])[0], Pinnable)


def test_a_moved_method_leaves_the_loaders_as_they_are(restored, monkeypatch):
    base = dataloader._BaseDataLoaderIter
    before = base.__next__
    monkeypatch.delattr(base, "_next_index")
    with warning_of(fetching.FETCH):
        assert not fetching.intercept(print)
    assert base.__next__ is before
