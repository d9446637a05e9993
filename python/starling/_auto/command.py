"""Decides whether this process attaches by itself."""

from __future__ import annotations

import functools
import multiprocessing
import os
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NoReturn

from .._hooks import project, source
from .._refusal import refuse
from .._session.processes import importing_main
from ..mesh import Mesh

COMMAND = os.environ.get("STARLING_ATTACH", "")
LOSS = os.environ.get("STARLING_LOSS", "")  # mean or sum, if the user has declared that of a loop over a DataLoader
OWNER = "_STARLING_ATTACHED"  # the process that has attached, and its local rank
JOINS = re.compile(r"\bstarling\.(wrap|session|start|Mesh|tree|pytorch)\b|MeshCallback|import starling as\b")
IMPORTS = re.compile(r"from starling\S* import (?!speaks\s)")
OLDEST = {
    "transformers": (4, 46),
    "lightning": (2, 2),
    "pytorch_lightning": (2, 2),
    "keras": (3, 0),
    "torch": (2, 1),
    "accelerate": (1, 1),
}
SEARCHES = ("optuna.", "keras_tuner.", "ray.tune.", "hyperopt.", "sklearn.model_selection.", "wandb.agents.")

_attached: set[str] = set()  # the names of the trainers
_running: list[object] = []  # trainers, whose own optimizers and loaders must not attach


@functools.cache
def text() -> str:
    """Return the command and its source."""
    return project.text(COMMAND)


@functools.cache
def _is_edited() -> bool:
    return bool(JOINS.search(text()) or IMPORTS.search(text()))


def is_unclaimed() -> bool:
    """Report whether neither the script's edits, nor a running trainer, nor a parent process has the agent."""
    process, _, rank = os.environ.get(OWNER, "").partition(" ")
    is_child = process != str(os.getpid()) and rank == os.environ.get("LOCAL_RANK", "0")
    library_joined = Mesh.current is not None and not _attached
    return not (_running or is_child or library_joined or importing_main() or _is_edited())


def may_attach() -> bool:
    """Report whether a trainer that begins now should attach."""
    is_worker = multiprocessing.parent_process() is not None and "LOCAL_RANK" not in os.environ
    return not is_worker and is_unclaimed()


@contextmanager
def running(trainer: object) -> Iterator[None]:
    """Keep all else from attaching while a trainer runs."""
    _running.append(trainer)
    try:
        yield
    finally:
        _running.pop()


def claim(library: str, trainer: str) -> None:
    """Announce that a trainer attaches, or end the script if it cannot."""
    version = sys.modules[library].__version__
    if tuple(map(int, re.findall(r"\d+", version)[:2])) < OLDEST[library]:
        oldest = ".".join(map(str, OLDEST[library]))
        refuse(f"{library} {version} is too old to attach by itself: install {oldest} or later on all hosts")
    if any(module.startswith(SEARCHES) for module in source.calling_modules()):
        refuse_search()
    rank = os.environ.get("LOCAL_RANK", "0")
    os.environ[OWNER] = f"{os.getpid()} {rank}"
    if trainer not in _attached and rank == "0":
        print(f"starling: attached to {trainer} ({library} {version}); --no-attach turns that off", file=sys.stderr)
    _attached.add(trainer)


def refuse_search() -> NoReturn:
    """End a script that would train many models."""
    refuse("a hyperparameter search trains many models, and a run trains one: use starling run --fresh for each trial")
