"""Notes where a process of the script writes, so that the launcher can deliver or name its files.

sitecustomize imports this as a top-level module in every Python process, so it imports little.
"""

from __future__ import annotations

import os
import sys
from contextlib import suppress
from importlib import import_module
from typing import Any

SAVE = "starling.save"  # the event for a path that a library writes without Python's open
EVENTS = frozenset({"open", "os.mkdir", "os.rename", "shutil.rmtree", "sqlite3.connect", SAVE})
MAX_REMEMBERED = 100_000  # beyond that, a pair may be noted again
CACHE_NAMES = ("__pycache__", "site-packages", "torchinductor_", "torchelastic_", "pymp-")


class Writes:
    """Appends an action and a path to the file "writes" of the run's folder, once for each pair."""

    def __init__(self, copy: str, folder: str) -> None:
        self._copy = os.path.realpath(copy) + os.sep
        self._folder = os.path.realpath(folder) + os.sep
        self._peers = os.path.realpath(os.path.join(copy, "..", "..", "..")) + os.sep
        self._layers = os.path.realpath(os.environ.get("STARLING_LAYER_CACHE") or folder) + os.sep
        self._noted: set[tuple[str, str]] = set()
        with open(self._folder + "folders", "rb") as file:  # the project has these, and the copy lacks them at first
            self._lacking = set(os.fsdecode(file.read()).split("\0")) - {""}

    def observe(self, event: str, args: tuple[Any, ...]) -> None:
        """Handle one of EVENTS."""
        if event == "open":
            if args[2] & (os.O_WRONLY | os.O_RDWR):
                self._note("append" if args[2] & os.O_APPEND else "write", args[0])
        elif event == "shutil.rmtree":
            if args[1:] in ((), (None,)):  # or else the path begins at another folder
                self._note("clear", args[0])
        else:
            self._note("write", args[1] if event == "os.rename" else args[0])

    def _note(self, action: str, target: Any) -> None:
        if not isinstance(target, (str, bytes, os.PathLike)):
            return
        path = os.path.abspath(os.fsdecode(target))
        if (action, path) in self._noted or path.startswith(self._folder):
            return
        if len(self._noted) >= MAX_REMEMBERED:
            self._noted.clear()
        self._noted.add((action, path))
        self._unshare(path)
        path = os.path.realpath(path)
        if path.startswith(self._copy):
            path = path[len(self._copy) :]
            needed = path if action == "clear" else os.path.dirname(path)
            if needed in self._lacking:
                os.makedirs(self._copy + needed, exist_ok=True)
        elif self._is_cache(path):
            return
        with open(self._folder + "writes", "ab", buffering=0) as file:
            file.write(os.fsencode(f"{action} {path}\0"))

    def _unshare(self, path: str) -> None:
        """Replace a link to the user's own version of a file by a copy. The launcher links large ignored files."""
        if not path.startswith(self._copy) or not os.path.islink(path) or not os.path.isfile(path):
            return
        original = os.readlink(path)
        if original.endswith(path[len(self._copy) - 1 :]):
            os.remove(path)
            import_module("shutil").copy(original, path)

    def _is_cache(self, path: str) -> bool:
        """Report whether a path outside the copy belongs to the system or to a library."""
        is_layer = (path + os.sep).startswith(self._layers)
        if is_layer or any(part.startswith(CACHE_NAMES) for part in path.split(os.sep)):
            return True
        if path.startswith(self._peers):
            return False
        names = [name for name in os.environ if "CACHE" in name or name in ("HF_HOME", "TORCH_HOME", "KERAS_HOME")]
        caches = [os.path.realpath(os.environ[name]) + os.sep for name in names if os.path.isabs(os.environ[name])]
        hidden = os.path.join(os.path.realpath(os.path.expanduser("~")), ".")
        return (path + os.sep).startswith(("/dev/", "/proc/", "/sys/", hidden, *caches))


def watch(copy: str, folder: str) -> None:
    """Note the writes of this process. A failure to do so never reaches the script."""

    def hook(event: str, args: tuple[Any, ...]) -> None:
        if event in EVENTS:
            with suppress(Exception):
                writes.observe(event, args)

    with suppress(OSError):
        writes = Writes(copy, folder)
        sys.addaudithook(hook)
