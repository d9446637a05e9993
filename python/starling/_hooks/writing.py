"""Notices that some code writes to a file, because a peer must not leave such code to another."""

from __future__ import annotations

import functools
import io
import os
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from .hook import Hook

WATCH = Hook("notice that an evaluation writes files", "each peer evaluates all batches")
OPENING = ("starling.save", "sqlite3.connect")  # audit events besides open
WRITING = ("write", "writelines")
ROWS = ("writerow", "writerows")  # of the module csv


class Writes(threading.local):
    """What the current thread has done."""

    seen = False


_writes = Writes()


@contextmanager
def watching(closely: bool) -> Iterator[Writes]:
    """Notice files that are opened for writing. With closely, which is slow, also notice writes to open ones."""
    _writes.seen = True
    profile = sys.getprofile()
    with WATCH.guard():
        _install()
        if closely and profile is None:
            sys.setprofile(_profile)
        _writes.seen = False
    try:
        yield _writes
    finally:
        if sys.getprofile() is _profile:
            sys.setprofile(None)


@functools.cache
def _install() -> None:
    sys.addaudithook(_audit)


def _audit(event: str, args: tuple[Any, ...]) -> None:
    if (
        event in OPENING
        or event == "open"
        and args[2] & (os.O_WRONLY | os.O_RDWR)
        and "__pycache__" not in str(args[0])
    ):
        _writes.seen = True


def _profile(_frame: Any, event: str, function: Any) -> None:
    if event != "c_call":
        return
    name, owner = getattr(function, "__name__", ""), getattr(function, "__self__", None)
    is_file = isinstance(owner, io.IOBase) and isinstance(getattr(owner, "name", None), (str, os.PathLike))
    is_terminal = owner is sys.__stdout__ or owner is sys.__stderr__
    if name in WRITING and is_file and not is_terminal or name in ROWS or function is print:  # it may have a file
        _writes.seen = True
