"""Searching the project's source."""

import os
import subprocess
import sys

import pytest
from defeat import warning_of
from starling._hooks import project


def test_the_text_follows_scripts_and_imports(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(project, "_loaded", list)
    files = {"a.sh": "python -m b", "b.py": "def f():\n  from c import d\n# comment", "c.py": "found", "e.py": "unused"}
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    text = project.text("sh a.sh")
    assert "found" in text and "unused" not in text and "comment" not in text


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        ("thaw()\nask()", False),
        ("ask()\nthaw()", True),
        ("for _ in [1]:\n  thaw()\n  ask()", True),
        ("def main():\n  thaw()\n  ask()\nif True:\n  main()", False),
        ("def on_epoch_end(): thaw()\nask()", True),
    ],
)
def test_only_later_code_unfreezes(tmp_path, lines, expected):
    (tmp_path / "a.py").write_text(f"""from starling._checks import unfreezing
def ask(): print(unfreezing.is_expected())
def thaw(): thaw.requires_grad = True
{lines}""")
    output = subprocess.check_output([sys.executable, tmp_path / "a.py"], env={**os.environ, "STARLING_BOARD": "set"})
    assert output.decode().strip() == str(expected)


def test_a_failed_search_leaves_the_command(monkeypatch):
    monkeypatch.setattr(project, "_loaded", None)
    with warning_of(project.SEARCH):
        assert project.text("train") == "train"
