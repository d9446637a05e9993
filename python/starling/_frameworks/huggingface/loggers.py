"""Lets only the speaker's Trainer report to services such as trackio, SwanLab, Comet, ClearML and Neptune."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ..._agent import board
from ..._hooks.patches import around

# The libraries of these callbacks are restricted themselves, because scripts also call them directly.
RESTRICTED = ("WandbCallback", "MLflowCallback", "TensorBoardCallback")
SERVICES = ("transformers.integrations.", "swanlab.", "comet_ml.", "clearml.", "neptune.", "dvclive.", "trackio.")


def restrict(module: Any) -> None:
    """Patch the module of the Trainer. A peer that takes over begins a new run of the service when it next logs."""

    def call_event(original: Callable[..., Any], handler: Any, *args: Any, **options: Any) -> Any:
        callbacks = handler.callbacks
        if not any(map(_reports, callbacks)) or board.ask().speaks:
            return original(handler, *args, **options)
        handler.callbacks = [each for each in callbacks if not _reports(each)]
        try:
            return original(handler, *args, **options)
        finally:
            handler.callbacks = callbacks

    around(module.CallbackHandler, "call_event", call_event)


def _reports(callback: Any) -> bool:
    kinds = type(callback).__mro__
    is_restricted = any(kind.__name__ in RESTRICTED for kind in kinds)
    return not is_restricted and any(kind.__module__.startswith(SERVICES) for kind in kinds)
