"""Reads the training text and writes results."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any
from urllib.parse import quote


def source_text() -> bytes:
    """Return the first 400 kB of Go's package net/http."""
    root = subprocess.check_output(["go", "env", "GOROOT"], text=True).strip()
    files = sorted(Path(root, "src/net/http").glob("*.go"))
    return b"".join(file.read_bytes() for file in files if "_test" not in file.name)[:400_000]


def save(path: Path, result: Any) -> None:
    """Write a JSON file atomically."""
    path.with_suffix(".part").write_text(json.dumps(result))
    path.with_suffix(".part").replace(path)


def named(folder: Path, *key: object) -> Path:
    """Return the JSON file for the result of a run."""
    return folder / (quote("-".join(map(str, key)), safe="=") + ".json")


def stored(path: Path, run: Callable[[], Any]) -> Any:
    """Return the result in a JSON file, which run provides if it is missing."""
    if not path.exists():
        save(path, run())
    return json.loads(path.read_text())
