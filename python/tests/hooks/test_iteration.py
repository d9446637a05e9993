"""The replaced __iter__. test_randomness.py has its effect on PyTorch's own loaders."""

import pytest
import torch.utils.data
from defeat import no_warning, warning_of
from starling._hooks import iteration


@pytest.fixture
def sampler(monkeypatch):
    class Sampler:
        def __iter__(self):
            return iter(range(3))

    monkeypatch.setattr(torch.utils.data, "Sampler", Sampler)
    return Sampler()


def test_each_iteration_can_be_changed(sampler):
    changes = [None, lambda indexes: (-i for i in indexes)]
    with no_warning():
        iteration.intercept("Sampler", lambda _: changes.pop())
        assert [list(sampler), list(sampler)] == [[0, -1, -2], [0, 1, 2]]


def test_a_sampler_with_other_attributes_keeps_its_order(sampler):
    iteration.intercept("Sampler", lambda each: each.data_source)
    with warning_of(iteration.ITER):
        assert list(sampler) == [0, 1, 2]


def test_a_class_that_cannot_be_changed_is_left_alone(monkeypatch):
    monkeypatch.setattr(torch.utils.data, "Sampler", range)
    with warning_of(iteration.ITER):
        iteration.intercept("Sampler", lambda _: reversed)
    assert list(range(3)) == [0, 1, 2]
