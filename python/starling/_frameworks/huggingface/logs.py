"""The logs of a Hugging Face Trainer, which a joining peer takes with the model. It may become the speaker."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Any

from ..._hooks.trainer import Overrides, overriding
from ..._summing.figures import Figures, is_figure
from ..._summing.step import Piece, SharedStep

TOKENS = "_total_train_tokens"  # trl counts them in compute_loss
OF_TRAINER = (TOKENS, "_total_loss_scalar", "_globalstep_last_logged", "_initial_global_step", "current_flos")
OF_STATE = ("num_input_tokens_seen", "total_flos")


class Logs:
    """A part of the replica."""

    def __init__(self, trainer: Any, overrides: Overrides) -> None:
        self._trainer = trainer
        self._loss = 0.0  # of the current step
        self._unlogged: Any = 0.0  # the Trainer's sum of the losses before it
        self._loaded: float | None = None  # the sum of both at another peer
        self._tokens = 0  # before the step
        self._task_tokens = 0
        self._figures = Figures()
        self._lengths: dict[str, int] = {}  # of the lists of metrics, before the step
        overrides.wrap("_maybe_log_save_evaluate", self._log)
        if hasattr(trainer.model, "num_parameters"):
            self._count_parameters = cache(trainer.model.num_parameters)
            overrides.wrap("floating_point_ops", self._count_operations)

    def _count_operations(self, count: Callable[..., Any], inputs: Any) -> Any:
        """Spare the Trainer a walk through the model for each micro-batch, including those of the other peers."""
        with overriding(self._trainer.model, "num_parameters", lambda _, *a, **k: self._count_parameters(*a, **k)):
            return count(inputs)

    def begin(self, step: SharedStep) -> None:
        """Begin the work of a step."""
        self._tokens = getattr(self._trainer, TOKENS, 0)
        self._lengths = {name: len(values) for name, values in self._metrics().items()}
        self._figures.begin(step.batch)
        step.tally = self._tally

    def _metrics(self) -> dict[str, list[Any]]:
        """Return the lists to which trl adds a value for each micro-batch, and whose means it logs."""
        metrics = getattr(self._trainer, "_metrics", None)
        train = metrics.get("train") if isinstance(metrics, dict) else None
        return train if isinstance(train, dict) and all(isinstance(each, list) for each in train.values()) else {}

    def take_metrics(self, pieces: list[Piece], weight: float) -> None:
        """Take the metrics and tokens of one call at all ranks. weight sums the pieces' shares of their labels."""
        taken = {}
        for name, values in self._metrics().items():
            if name != "num_tokens" and len(values) == self._lengths.get(name, 0) + 1 and is_figure(values[-1]):
                taken[name] = values.pop() * (weight / sum(piece.share for piece in pieces))
        for piece in pieces:
            self._figures.add(piece, taken)
        if hasattr(self._trainer, TOKENS):
            self._task_tokens += getattr(self._trainer, TOKENS) - self._tokens
            setattr(self._trainer, TOKENS, self._tokens)

    def _tally(self) -> list[float]:
        tokens, self._task_tokens = self._task_tokens, 0
        return [tokens, *self._figures.tally()]

    def end(self, step: SharedStep) -> float:
        """Give the trainer the tokens and metrics of the batch, and return its loss."""
        metrics = self._metrics()
        for name, values in self._figures.end(step.tallies[1:]).items():
            metrics.setdefault(name, []).extend(values)
        if hasattr(self._trainer, TOKENS) and step.tallies:
            tokens = self._tokens + round(step.tallies[0])
            setattr(self._trainer, TOKENS, tokens)
            metrics["num_tokens"] = [tokens]
        self._loss = sum(step.losses)
        return self._loss

    def _log(self, log: Callable[..., Any], *args: Any, **options: Any) -> Any:
        total = args[0] if args else options["tr_loss"]
        if self._loaded is not None:
            total.fill_(self._loaded)
            self._loaded = None
            args = (total, None, *args[2:])[: len(args)]  # the norm of the gradient is unknown
            if "learning_rate" in options:
                options["learning_rate"] = None  # the Trainer has read it before the schedule moved
        result = log(*args, **options)
        self._unlogged = total.clone()
        return result

    def _counters(self) -> list[tuple[Any, str]]:
        owners = (self._trainer, OF_TRAINER), (self._trainer.state, OF_STATE)
        return [(owner, name) for owner, names in owners for name in names if hasattr(owner, name)]

    def state_dict(self) -> dict[str, Any]:
        counters = {name: float(getattr(owner, name)) for owner, name in self._counters()}
        history = [_numbers(entry) for entry in self._trainer.state.log_history]
        return {**counters, "unlogged": float(self._unlogged) + self._loss, "history": history}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        self._trainer.state.log_history[:] = [_numbers(entry) for entry in state["history"]]
        self._loaded = float(state["unlogged"])
        for owner, name in self._counters():
            if name in state:
                value = float(state[name])
                setattr(owner, name, int(value) if isinstance(getattr(owner, name), int) else value)


def _numbers(entry: dict[str, Any]) -> dict[str, Any]:
    return {str(name): value for name, value in entry.items() if isinstance(value, (int, float))}
