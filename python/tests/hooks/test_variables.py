"""The search of the script's variables."""

import sys
import weakref
from types import SimpleNamespace

from defeat import no_warning, warning_of
from starling._hooks import variables
from torch import nn


class Wanted(nn.Module):
    pass


class Proxy:
    def __getattribute__(self, name):
        raise AssertionError(f"the search has read {name}")


def names():
    found = []

    def visit(name, value):
        if type(value) is Wanted:
            found.append(name)
        return True

    variables.search(visit)
    return sorted(found)


def test_each_object_has_its_shortest_expression():
    near = Wanted()
    job = SimpleNamespace(again=near, parts={"a": [Proxy(), Wanted()]}, net=nn.Sequential(Wanted()))
    job.circle, job.data = job, [Wanted()] * (variables.MAX_ITEMS + 1)
    with no_warning():
        assert names() == ["job.net[0]", "job.parts['a'][1]", "near"]


def test_the_variables_of_a_failed_script_are_searched(monkeypatch):
    def main():
        local = Wanted()
        raise MemoryError(type(local))

    try:
        main()
    except MemoryError as error:
        monkeypatch.setattr(sys, "last_traceback", error.__traceback__, raising=False)
    assert names() == ["local"]


def test_the_search_keeps_no_variable_alive():
    large = Wanted()
    reference = weakref.ref(large)
    assert names() == ["large"]
    del large
    assert reference() is None


def test_the_result_of_locals_keeps_its_items():
    def main(rate):
        settings = locals()
        names()
        return settings["rate"], rate

    assert main(0.1) == (0.1, 0.1)


def test_a_python_without_frames_finds_nothing(monkeypatch):
    monkeypatch.setattr(variables, "sys", SimpleNamespace())
    with warning_of(variables.SEARCH):
        assert names() == []
