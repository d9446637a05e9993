"""Adds MeshCallback to the trainers of Hugging Face, Lightning and Keras."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from .._hooks.patches import around, by_name
from ..mesh import Mesh
from . import command

TRAINS = re.compile(r"train(?!ed\()\w*\(|\.train\b|\bfit\b")  # but not from_pretrained
EVALUATES = re.compile(r"\.(evaluate|predict|validate|test)\(|\.py (predict|validate|test)\b")


def huggingface(module: Any) -> None:
    """Patch the module of the Trainer."""

    def train(original: Callable[..., Any], trainer: Any, *args: Any, **options: Any) -> Any:
        if _needs_callback(trainer.callback_handler.callbacks):
            command.claim("transformers", type(trainer).__name__)
            from ..huggingface import MeshCallback

            trainer.add_callback(MeshCallback())
        with command.running(trainer):
            return original(trainer, *args, **options)

    def search(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        if command.may_attach():
            command.refuse_search()
        return original(*args, **options)

    around(module.Trainer, "train", train)
    around(module.Trainer, "hyperparameter_search", search)
    for name in "evaluate", "predict":
        around(module.Trainer, name, _evaluate)


def lightning(package: Any) -> None:
    """Patch one of Lightning's two packages. Its entry point for callbacks would need an installed distribution."""

    def fit(original: Callable[..., Any], trainer: Any, *args: Any, **options: Any) -> Any:
        if _needs_callback(trainer.callbacks):
            command.claim(package.__name__.partition(".")[0], "Trainer")
            from ..lightning import MeshCallback

            before_checkpoints = len(trainer.callbacks) - len(trainer.checkpoint_callbacks)
            trainer.callbacks.insert(before_checkpoints, MeshCallback())
        with command.running(trainer):
            return original(trainer, *args, **options)

    around(package.Trainer, "fit", fit)
    for name in "validate", "test", "predict":
        around(package.Trainer, name, _evaluate)


def keras(package: Any) -> None:
    """Patch Keras."""

    def fit(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        options = by_name(original, args, options)
        model = options.pop("self")
        given = options.get("callbacks") or []
        listed = getattr(given, "callbacks", given if isinstance(given, (list, tuple)) else [given])
        if _needs_callback(listed):
            command.claim("keras", "Model.fit")
            from ..keras import MeshCallback

            options["callbacks"] = [*listed, MeshCallback()]
        with command.running(model):
            return original(model, **options)

    around(package.Model, "fit", fit)
    around(package.Model, "evaluate", _evaluate)


def _needs_callback(callbacks: Any) -> bool:
    has_one = any(kind.__name__ == "MeshCallback" for each in callbacks for kind in type(each).__mro__)
    return not has_one and command.may_attach()


def _evaluate(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
    if Mesh.current is None and command.may_attach() and _only_evaluates():
        command.refuse("this command only evaluates, and each host would repeat all of it: run it without starling run")
    return original(*args, **options)


def _only_evaluates() -> bool:
    if re.search(r"--do_(eval|predict)", command.COMMAND) and ".do_train" in command.text():
        return "--do_train" not in command.text() and "--config" not in command.COMMAND
    return bool(EVALUATES.search(command.text())) and not TRAINS.search(command.text())
