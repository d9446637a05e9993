"""Reading the source of the calling loop."""

import ast
import runpy

import pytest
from defeat import no_warning, warning_of
from starling._hooks import source
from starling._loops import counting


def examine():
    yield counting.find(over_epochs=False)


def counting_loop():
    steps = 0
    for found in examine():
        steps += 2
        if steps:
            return found
    return None


def test_the_loop_is_found_behind_a_generator():
    with no_warning():
        assert "`steps` (test_source.py:19)" in counting_loop().why


def test_a_caller_that_is_no_loop_has_no_count():
    with no_warning():
        assert next(examine()) is None


def test_an_unknown_syntax_tree_gives_a_warning(monkeypatch):
    with warning_of(source.READ), monkeypatch.context() as patch:
        patch.delattr(ast, "AugAssign")
        assert counting_loop() is None


@pytest.mark.parametrize(
    ("folder", "base", "counts"),
    [("project", "", True), ("dist-packages", "", False), ("site-packages", "", False), ("project", "StepLR", False)],
)
def test_libraries_and_schedulers_are_not_examined(tmp_path, folder, base, counts):
    path = tmp_path / folder / "schedule.py"
    path.parent.mkdir()
    path.write_text(
        f"from torch.optim.lr_scheduler import StepLR\nclass Schedule({base}):\n"
        "    n = 0\n    def step(self):\n        self.n += 1\n        return self.n\n"
    )
    schedule = object.__new__(runpy.run_path(str(path))["Schedule"])
    for found in examine():
        schedule.step()
        assert bool(found) == counts
