"""Finds the Trainer of Hugging Face on the stack, and replaces two of its methods while it trains.

A callback receives neither the Trainer nor the loss of a step, and cannot prevent the first step.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable
from typing import Any

from .hook import Hook

STACK = Hook(
    "find the Trainer",
    "the agent gets no loss and does not compare evaluation sets, and a run that is over trains one more step",
)
LOSS = Hook("read the loss of the Trainer's steps", "the agent gets no loss, so it cannot detect skewed data")
BATCHES = Hook("keep the Trainer from stepping", "it trains one step although the run is over")


def find(cls: type) -> Any:
    """Return the instance of cls whose method is running, or None."""
    with STACK.guard():
        frame = inspect.currentframe()
        while frame is not None:
            if isinstance(frame.f_locals.get("self"), cls):
                return frame.f_locals["self"]
            frame = frame.f_back
        STACK.fail("none of its methods is on the stack")
    return None


class Overrides:
    """The replaced methods of one Trainer."""

    def __init__(self, trainer: Any) -> None:
        self._trainer = trainer
        self._replaced: dict[str, Any] = {}
        self._losses: list[Any] = []

    def record_losses(self) -> None:
        """Collect the results of training_step, whose sum over the batches of a step is the loss."""
        with LOSS.guard():
            training_step = self._trainer.training_step

            def record(*args: Any, **options: Any) -> Any:
                loss = training_step(*args, **options)
                with LOSS.guard():
                    self._losses.append(loss.detach())
                return loss

            self._replace("training_step", record)

    def take_loss(self) -> float | None:
        """Return the loss of the step that has just ended."""
        losses, self._losses = self._losses, []
        with LOSS.guard():
            if losses:
                return float(sum(losses))
            LOSS.fail("the Trainer has not called training_step")
        return None

    def withhold_batches(self) -> None:
        """Make the current epoch end without a step."""
        with BATCHES.guard():
            self._replace("get_batch_samples", lambda *_, **__: ([], None))

    def release(self) -> None:
        """Restore the methods."""
        for name, method in self._replaced.items():
            if method is None:
                delattr(self._trainer, name)
            else:
                setattr(self._trainer, name, method)
        self._replaced = {}

    def _replace(self, name: str, method: Callable[..., Any]) -> None:
        getattr(self._trainer, name)  # setattr would silently add a method that was removed
        previous = vars(self._trainer).get(name)
        setattr(self._trainer, name, method)
        self._replaced[name] = previous
