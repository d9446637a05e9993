"""A peer reads only the samples of its portion, where that cannot change which samples the peers train."""

import random

import pytest
import torch
from clocked import always
from test_shared_loops import by_rows, fit, flat, nested, train  # noqa: F401 (a fixture)
from torch.utils.data import DataLoader

ROWS = 64


class Samples:
    """Each is its index, plus noise below 1 if it has a source of that."""

    def __init__(self, noise=None):
        self.noise = noise
        self.read = []

    def __len__(self):
        return ROWS

    def __getitem__(self, index):
        self.read.append(index)
        return torch.tensor(index + (self.noise.random() if self.noise else 0.0), dtype=torch.float64).float()


def over(samples, loop, **options):
    def run(job):
        job.loader = DataLoader(samples, **{"batch_size": 2, **options})
        loop(job)

    return run


def unprobed(rows):
    """Leave out the samples that the peers compare."""
    return [int(row) for row in rows if row >= 16]


@pytest.mark.parametrize("loop", [nested, flat, fit])
@pytest.mark.parametrize("noise", [None, random])
def test_a_peer_reads_what_it_trains(train, loop, noise):  # noqa: F811
    samples = Samples(noise)
    job = train(over(samples, loop), always((2, 2)), epochs=1)
    assert unprobed(samples.read) == unprobed(job.seen) == [row for row in range(16, ROWS) if row % 8 in (2, 3)]


def test_the_augmentation_of_a_sample_is_the_same_at_every_peer(train):  # noqa: F811
    def seen(*task):
        return train(over(Samples(random), nested), always(task), epochs=2).seen

    whole = seen(0, 8)
    assert sorted(seen(0, 2) + seen(2, 6)) == sorted(whole)
    assert len({row % 1 for row in whole}) == 2 * ROWS


def test_a_data_set_with_its_own_generator_is_read_whole(train):  # noqa: F811
    samples = Samples(random.Random(0))
    train(over(samples, nested), always((2, 2)), epochs=1)
    assert unprobed(samples.read) == list(range(16, ROWS))


class Refilling:
    def __len__(self):
        return ROWS // 2

    def __iter__(self):
        batch = []
        for first in range(0, ROWS, 2):
            batch[:] = first, first + 1
            yield batch


def test_a_sampler_may_refill_one_list(train):  # noqa: F811
    loop = over(Samples(), nested, batch_size=1, batch_sampler=Refilling())
    assert train(loop, always((0, 4)), epochs=1).seen == list(range(ROWS))


@pytest.mark.parametrize(("collate", "want"), [(None, [21]), (torch.stack, [20, 21])])
def test_rows_are_read_singly_unless_the_script_collates_them(train, collate, want):  # noqa: F811
    samples = Samples()
    job = train(over(samples, by_rows, collate_fn=collate, sampler=[20, 21]), always((1, 1)))
    assert (samples.read[4:], job.seen) == (want, [21])
