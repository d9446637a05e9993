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
