"""The search among live objects."""

import gc

import pytest
from defeat import no_warning, warning_of
from starling._hooks import heap


class Base:
    pass


class Derived(Base):
    pass


def test_live_instances_are_found():
    base, derived = Base(), Derived()
    with no_warning():
        assert heap.datasets(Base) == [base]
        assert set(heap.preprocessors(lambda cls: Base in cls.__mro__)) == {base, derived}
        assert set(heap.training_objects(Base)) == {base, derived}


@pytest.mark.parametrize("future", [None, lambda *_: []])
def test_a_collector_that_lists_nothing_finds_nothing(monkeypatch, future):
    monkeypatch.setattr(gc, "get_referrers", future)
    monkeypatch.setattr(gc, "get_objects", future)
    with warning_of(heap.DATASETS, heap.PREPROCESSORS, heap.TRAINING):
        assert heap.datasets(type(monkeypatch)) == heap.preprocessors(lambda _: True) == heap.training_objects() == []
