"""Detecting torch.compile."""

import sys
from types import ModuleType

import torch
from defeat import no_warning, warning_of
from starling._hooks import dynamo


def test_compiled_code_is_noticed():
    with no_warning():
        if hasattr(torch, "compile"):  # PyTorch 2
            compiled = torch.compile(lambda x: x + 1, backend="eager")
            torch._dynamo.utils.counters.clear()
            assert not dynamo.compiles()
            compiled(torch.ones(1))
            assert dynamo.compiles()
            torch._dynamo.utils.counters.clear()
        assert not dynamo.compiles()


def test_without_the_counters_the_script_is_assumed_to_compile(monkeypatch):
    for name in "torch._dynamo", "torch._dynamo.utils":
        monkeypatch.setitem(sys.modules, name, ModuleType(name))
    with warning_of(dynamo.COUNTERS):
        assert dynamo.compiles()
