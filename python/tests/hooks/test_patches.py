"""Wrapping the members of a library."""

from defeat import no_warning, warning_of
from starling._hooks import patches


def test_each_kind_of_member_stays_of_its_kind():
    class Library:
        value = property(lambda _: 1)
        create = classmethod(lambda _: 2)

        def method(self, number):
            return number

    with no_warning():
        for name in "value", "create", "method":
            patches.around(Library, name, lambda original, *args: -original(*args))
    assert (Library().value, Library.create(), Library().method(3)) == (-1, -2, -3)


def test_a_member_that_was_removed():
    with warning_of(patches.PATCH):
        patches.around(object, "train", print)
