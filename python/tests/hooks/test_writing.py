"""Noticing that some code writes to a file."""

import csv
import sys

import pytest
from defeat import warning_of
from starling._hooks import writing


@pytest.mark.parametrize(
    ("act", "writes"),
    [
        (lambda path, _: path.write_text("x"), True),
        (lambda _, file: file.write("x"), True),
        (lambda _, file: csv.writer(file).writerow([1]), True),
        (lambda _, file: print(1, file=file), True),
        (lambda path, _: path.read_text(), False),
    ],
)
def test_writes_are_noticed(tmp_path, act, writes):
    with (tmp_path / "a").open("w") as file, writing.watching(closely=True) as seen:
        act(tmp_path / "a", file)
    assert seen.seen is writes and sys.getprofile() is None


def test_code_that_cannot_be_watched_counts_as_writing(monkeypatch):
    monkeypatch.setattr(sys, "setprofile", None)
    with warning_of(writing.WATCH), writing.watching(closely=True) as seen:
        assert seen.seen
