"""The rules by which the trainers of all frameworks attach."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from .._refusal import refuse
from ..mesh import Mesh
from . import command

TRAINS = re.compile(r"train(?!ed\()\w*\(|\.train\b|\bfit\b")  # but not from_pretrained
EVALUATES = re.compile(r"\.(evaluate|predict|validate|test)\(|\.py (predict|validate|test)\b")


def needs_callback(callbacks: Any) -> bool:
    """Report whether a trainer with these callbacks should get a MeshCallback."""
    has_one = any(kind.__name__ == "MeshCallback" for each in callbacks for kind in type(each).__mro__)
    return not has_one and command.may_attach()


def evaluate(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
    """Wrap a method that evaluates, and refuse a command that does nothing else."""
    if Mesh.current is None and command.may_attach() and _only_evaluates():
        refuse("this command only evaluates, and each host would repeat all of it: run it without starling run")
    return original(*args, **options)


def _only_evaluates() -> bool:
    if re.search(r"--do_(eval|predict)", command.COMMAND) and ".do_train" in command.text():
        return "--do_train" not in command.text() and "--config" not in command.COMMAND
    return bool(EVALUATES.search(command.text())) and not TRAINS.search(command.text())
