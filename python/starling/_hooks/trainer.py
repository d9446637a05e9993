"""Finds the Trainer of Hugging Face on the stack, and replaces some of its methods while it trains.

A callback receives neither the Trainer nor the loss of a step, and cannot prevent the first step.
"""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from .hook import Hook

STACK = Hook(
    "find the Trainer",
    "the agent gets no loss and does not compare evaluation sets, and a run that is over trains one more step",
)
LOSS = Hook("read the loss of the Trainer's steps", "the agent gets no loss, so it cannot detect skewed data")
BATCHES = Hook("keep the Trainer from stepping", "it trains one step although the run is over")
SIZES = Hook(
    "give all hosts one batch size", "hosts with other numbers of GPUs train different models; use --peers gpus"
)
MEAN = Hook("count skipped steps in the Trainer's mean loss", "the training loss that the Trainer logs is too low")
STEP_END = Hook(
    "repeat the end of the Trainer's step", "a resumed run may lack the log, evaluation and checkpoint of one step"
)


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


def step_end(trainer: Any) -> Callable[[], None]:
    """Return a function that makes a Trainer log, evaluate and save as its control says. Its loop must be running."""
    with STEP_END.guard():
        frame: Any = inspect.currentframe()
        while not {"start_time", "ignore_keys_for_eval"}.issubset(frame.f_locals):
            frame = frame.f_back
        known = {"tr_loss": getattr(trainer, "_tr_loss", None), "grad_norm": None, **frame.f_locals}
        declaring: Any = [cls for cls in type(trainer).__mro__ if "_maybe_log_save_evaluate" in vars(cls)][-1]
        _, *names = inspect.signature(declaring._maybe_log_save_evaluate).parameters
        options = {"learning_rate": None} if "learning_rate" in names else {}
        args = [known[name] for name in names if name not in options]
        return functools.partial(trainer._maybe_log_save_evaluate, *args, **options)
    return lambda: None


class Overrides:
    """The replaced methods of one Trainer."""

    def __init__(self, trainer: Any) -> None:
        self._trainer = trainer
        self._replaced: dict[str, Any] = {}
        self._losses: list[Any] = []
        self._added: Any = 0.0
        self._adds = False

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

    def take_loss(self) -> Any:
        """Return the loss of the step that has just ended as a tensor, or None."""
        losses, self._losses = self._losses, []
        with LOSS.guard():
            if losses:
                return sum(losses).float().reshape(())
            LOSS.fail("the Trainer has not called training_step")
        return None

    def count_from(self, step: int) -> None:
        """Make the Trainer's means begin at a step, as when it resumes from a checkpoint."""
        with MEAN.guard():
            if not hasattr(self._trainer, "_globalstep_last_logged"):
                MEAN.fail("the Trainer keeps the step of its last log elsewhere")
            self._trainer._globalstep_last_logged = self._trainer._initial_global_step = step

    def add_loss(self, loss: Any) -> None:
        """Add to the Trainer's sum of losses before it next logs."""
        self._added = self._added + loss
        if self._adds:
            return
        self._adds = True
        with MEAN.guard():
            log = self._trainer._maybe_log_save_evaluate

            def add_and_log(*args: Any, **options: Any) -> Any:
                added, self._added = self._added, 0.0
                with MEAN.guard():
                    (args[0] if args else options["tr_loss"]).add_(added)
                return log(*args, **options)

            self._replace("_maybe_log_save_evaluate", add_and_log)

    def withhold_batches(self) -> None:
        """Make the current epoch end without a step."""
        with BATCHES.guard():
            self._replace("get_batch_samples", lambda *_, **__: ([], None))

    def wrap(self, name: str, wrapper: Callable[..., Any]) -> None:
        """Replace a method by a function that gets the method as its first argument."""
        self._replace(name, functools.partial(wrapper, getattr(self._trainer, name)))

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
        self._replaced.setdefault(name, previous)


@contextmanager
def restartable(trainer: Any, loop: Callable[..., Any]) -> Iterator[bool]:
    """Wrap the method that computes a Trainer's steps and takes them, and yield whether that has worked."""
    with ExitStack() as patches:
        is_patched = False
        with SIZES.guard():
            patches.enter_context(overriding(trainer, "_inner_training_loop", loop))
            is_patched = True
        yield is_patched


@contextmanager
def overriding(owner: Any, name: str, wrapper: Callable[..., Any]) -> Iterator[None]:
    """Wrap one method of an object for the time of a with statement."""
    overrides = Overrides(owner)
    overrides.wrap(name, wrapper)
    try:
        yield
    finally:
        overrides.release()
