"""What starling run changes in Keras."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ..._auto import command, folders, trainers
from ..._auto.plateau import Plateaus
from ..._hooks.patches import around, by_name


def attach(package: Any) -> None:
    """Add MeshCallback to each fit."""

    def fit(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        options = by_name(original, args, options)
        model = options.pop("self")
        given = options.get("callbacks") or []
        listed = getattr(given, "callbacks", given if isinstance(given, (list, tuple)) else [given])
        if trainers.needs_callback(listed):
            command.claim("keras", "Model.fit")
            from ...keras import MeshCallback

            options["callbacks"] = [*listed, MeshCallback()]
        with command.running(model):
            return original(model, **options)

    around(package.Model, "fit", fit)
    around(package.Model, "evaluate", trainers.evaluate)


def restrict(package: Any) -> None:
    """Let only the speaker write to shared folders."""
    folders.restrict(package.callbacks.ModelCheckpoint, "_save_model", lambda call: call["self"].filepath)
    folders.restrict(package.Model, "save", lambda call: call.get("filepath"))


def follow_plateaus(package: Any) -> None:
    """Give all peers the rates of the speaker's ReduceLROnPlateau."""

    def write(callback: Any, rates: list[float]) -> None:
        callback.model.optimizer.learning_rate = rates[0]

    plateaus = Plateaus("keras", lambda callback: [float(callback.model.optimizer.learning_rate.numpy())], write)
    around(package.callbacks.ReduceLROnPlateau, "on_train_begin", plateaus.begin)
    around(package.callbacks.ReduceLROnPlateau, "on_epoch_end", plateaus.step)
