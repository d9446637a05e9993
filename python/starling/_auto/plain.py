"""Stops a plain PyTorch loop that has not joined the run, as one in a process group, and names the lines to add."""

from __future__ import annotations

import ast
import itertools
import logging
import os
import re
import sys
from collections.abc import Callable, Iterator
from typing import Any

from .._hooks import source, step
from .._hooks.patches import around
from .._refusal import refuse
from ..mesh import Mesh
from . import command

log = logging.getLogger("starling")

STEPS = 3  # of one optimizer that make a training loop; libraries take single steps to test or to create its state
DECLARE = (
    "If it reads a DataLoader, tell starling run whether its loss is a mean or a sum over the rows of a batch, with "
    "--loss mean or --loss sum."
)
TRAINER_MODULES = {"transformers.trainer", "lightning.pytorch", "pytorch_lightning", "keras"}
# A script may load its model with transformers, and have a class Trainer of its own.
IMPORTS_TRAINER = re.compile(
    r"lightning|keras|sentence_transformers|\btrl\b|import transformers as"
    r"|transformers[\w.]*(\.| import [\w ,]*| import \([\w\s,]*)\w*Trainer"
)


def watch(torch: Any) -> None:
    """Count the steps of the optimizers that no trainer has created."""
    if not command.LOSS:
        around(torch.optim.Optimizer, "__init__", _create)


def _create(original: Callable[..., None], optimizer: Any, *args: Any, **options: Any) -> None:
    original(optimizer, *args, **options)
    if Mesh.current is not None or not command.is_unclaimed():
        return
    steps = itertools.count(1)

    def after(stepped: Any, _loss: Any) -> None:
        if Mesh.current is None and next(steps) == STEPS and command.is_unclaimed():
            _report(stepped)

    step.replace(optimizer, lambda _: True, after)


def _report(optimizer: Any) -> None:
    if may_attach_later():
        advice = "If it is the main training, add --loss mean or --loss sum to starling run, or change these lines"
        log.warning("this loop trains alone on each host. %s:\n%s", advice, edits(optimizer))
    else:
        refuse(f"this loop would train alone on each host. {DECLARE} Or change these lines:\n{edits(optimizer)}")


def edits(optimizer: Any) -> str:
    """Return the lines with which the calling loop would join the run."""
    return "\n".join(_edits(optimizer, list(source.stack(libraries=False))))


def may_attach_later() -> bool:
    """Report whether the calling loop may only precede a trainer, or be a part of one."""
    text = command.text()
    is_imported = TRAINER_MODULES & sys.modules.keys() or IMPORTS_TRAINER.search(text)
    has_trainer = is_imported and re.search(r"Trainer\b|CLI\(|\.fit\(", text)
    in_framework = (
        not any(call.loops for call in source.stack(libraries=False)) and TRAINER_MODULES & sys.modules.keys()
    )
    return bool(has_trainer or in_framework or "Accelerator(" in text)


def _edits(optimizer: Any, calls: list[source.Call]) -> Iterator[str]:
    loops = [(call, loop) for call in calls for loop in call.loops][:2]
    if not loops:
        yield "  before the loop, which is not in the project, add:  import starling; starling.wrap(optimizer, model)"
        return
    call, outer = loops[-1]
    place = f"  {os.path.relpath(call.file)}:{outer.lineno}:"
    name = _name_of(call, lambda value: value is optimizer, "optimizer")
    model = _name_of(call, lambda value: _is_model_of(optimizer, value), "model")
    yield f"{place} above it, add:  import starling; starling.wrap({name}, {model})"
    numbers = source.range_of(outer)
    if numbers is None or len(numbers.args) > 2:
        yield f"{place} to finish sooner, loop over starling.steps(n) or starling.epochs(n, loader)"
        return
    bounds = ", ".join(map(ast.unparse, numbers.args))
    loader = _loader_of(*loops[0]) if len(loops) > 1 else None
    if loader is None:
        replacement = f"starling.steps({bounds})"
    else:
        replacement = f"starling.epochs({bounds}, {_name_of(call, lambda value: value is loader, 'loader')})"
    yield f"{place} replace {ast.unparse(numbers)} by:  {replacement}"


def _variables(call: source.Call) -> dict[str, Any]:
    attributes = getattr(call.names.get("self"), "__dict__", {})
    return {**call.names, **{f"self.{name}": value for name, value in attributes.items()}}


def _name_of(call: source.Call, matches: Callable[[Any], bool], default: str) -> str:
    return next((name for name, value in _variables(call).items() if matches(value)), default)


def _is_model_of(optimizer: Any, value: Any) -> bool:
    trained = {id(p) for group in optimizer.param_groups for p in group["params"]}
    return isinstance(value, sys.modules["torch"].nn.Module) and trained <= set(map(id, value.parameters()))


def _loader_of(call: source.Call, loop: ast.For | ast.While) -> Any:
    """Return the DataLoader that a loop reads, or None."""
    for node in ast.walk(loop.iter) if isinstance(loop, ast.For) else ():
        value = _variables(call).get(ast.unparse(node))
        value = getattr(value, "iterable", value)  # of a progress bar
        if isinstance(value, sys.modules["torch"].utils.data.DataLoader):
            return value
    return None
