"""Replacing the iteration over one loader."""

from itertools import islice

from defeat import no_warning, warning_of
from starling._hooks import batches


class Loader(list):
    pass


def test_only_that_loader_changes_until_it_is_undone():
    loader, other = Loader("abc"), Loader("abc")
    with no_warning():
        undo = batches.intercept(loader, lambda original: islice(original(), 1))
    assert ([*loader], [*other]) == (["a"], ["a", "b", "c"])
    undo()
    assert "__iter__" not in vars(Loader)


def test_a_built_in_class_cannot_be_changed():
    with warning_of(batches.ITER):
        assert batches.intercept([1], iter) is None
