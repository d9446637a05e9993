"""Seeding the samplers of a trainer's loader."""

import pytest
import torch
from defeat import no_warning, warning_of
from starling._hooks import samplers
from torch.utils.data import DataLoader, DistributedSampler, RandomSampler

DATA = range(100)


def order(sampler, peer):
    loader = DataLoader(DATA, 10, sampler=sampler)
    return samplers.reseed(loader, peer, epoch=0, run_seed=7, ranks=1), torch.cat(list(loader)).tolist()


@pytest.mark.parametrize(
    "new",
    [
        lambda: RandomSampler(DATA),
        lambda: RandomSampler(DATA, generator=torch.Generator().manual_seed(1)),
        lambda: DistributedSampler(DATA, 1, 0),
    ],
)
def test_the_order_depends_on_the_peer(new):
    with no_warning():
        assert order(new(), "a") == order(new(), "a") != order(new(), "b")
        assert order(None, "a") == (False, list(DATA))


def test_a_sampler_that_hides_its_seed_keeps_its_order():
    class Future(RandomSampler):
        def __init__(self):
            self._num_samples = len(DATA)

        def __iter__(self):
            return iter(DATA)

    with warning_of(samplers.SEEDS):
        assert order(Future(), "a") == (False, list(DATA))


def test_an_iterator_reads_its_batches_in_any_order():
    iterator = iter(DataLoader(DATA, 40))
    with no_warning():
        first, _, last = samplers.detach_indexes(iterator)
    assert [samplers.read_at(iterator, each).tolist() for each in (last, first)] == [list(DATA[80:]), list(DATA[:40])]
    assert samplers.stacks(iterator)
    assert samplers.detach_indexes(iter(DATA)) is None


def test_an_iterator_without_its_indexes_reads_all_samples():
    iterator = iter(DataLoader(DATA, 40))
    del iterator._sampler_iter
    with warning_of(samplers.INDEXES):
        assert samplers.detach_indexes(iterator) is None
