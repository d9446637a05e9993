"""What a Hugging Face Trainer and its callbacks remember of earlier steps, as a part of the training state."""

from __future__ import annotations

from collections.abc import Callable
from numbers import Integral, Real
from typing import Any

from ..._hooks.trainer import Overrides
from ..._summing.records import obstacle
from .logs import TOKENS, metrics_of

OF_MEANS = ("_total_loss_scalar", "_globalstep_last_logged", "_initial_global_step")  # they hold only at their step
OF_TRAINER = (*OF_MEANS, TOKENS, "current_flos")
OF_STATE = ("num_input_tokens_seen", "total_flos")


class History:
    """The log, its counters, and the states of the callbacks. Release 0.5.0 has the same format, with fewer keys."""

    def __init__(self, trainer: Any, overrides: Overrides) -> None:
        self._trainer = trainer
        self._unlogged: Any = 0.0  # the Trainer's sum of the losses before the current step
        self._loss: Any = 0.0  # of that step, until the Trainer has added it
        self._figures: dict[str, Any] = {}  # that it may log for that step
        self._loaded: tuple[float, dict[str, Any]] | None = None  # the sum and the figures of a loaded state
        overrides.wrap("_maybe_log_save_evaluate", self._log)
        for name, method in ("grad_norm", "_get_grad_norm"), ("learning_rate", "_get_learning_rate"):
            if hasattr(trainer, method):
                overrides.wrap(method, self._recorder(name))

    def _recorder(self, name: str) -> Callable[..., Any]:
        def record(compute: Callable[..., Any], *args: Any, **options: Any) -> Any:
            self._figures[name] = compute(*args, **options)
            return self._figures[name]

        return record

    def end_step(self, loss: Any) -> None:
        """Take note of a step's loss, which may be None."""
        self._loss = 0.0 if loss is None else loss

    def _log(self, log: Callable[..., Any], *args: Any, **options: Any) -> Any:
        total = args[0] if args else options["tr_loss"]
        if self._loaded is not None:
            (unlogged, figures), self._loaded = self._loaded, None
            total.fill_(unlogged)
            args = (total, figures.get("grad_norm"), *args[2:])[: len(args)]
            if "learning_rate" in options:
                options["learning_rate"] = figures.get("learning_rate")
        result = log(*args, **options)
        self._unlogged = total.clone()
        self._loss = 0.0
        return result

    def _counters(self) -> list[tuple[Any, str]]:
        owners = (self._trainer, OF_TRAINER), (self._trainer.state, OF_STATE)
        return [(owner, name) for owner, names in owners for name in names if hasattr(owner, name)]

    def _callbacks(self) -> dict[str, Any]:
        """Return the callbacks by their classes, and their numbers among those of one class."""
        kinds = [type(each).__name__ for each in self._trainer.callback_handler.callbacks]
        names = (f"{kind} {kinds[:i].count(kind)}" for i, kind in enumerate(kinds))
        return dict(zip(names, self._trainer.callback_handler.callbacks))

    def state_dict(self) -> dict[str, Any]:
        states = {name: _state_of(each) for name, each in self._callbacks().items()}
        return {
            **{name: float(getattr(owner, name)) for owner, name in self._counters()},
            "step": int(self._trainer.state.global_step),
            "unlogged": float(self._unlogged) + float(self._loss),
            "figures": {name: float(value) for name, value in self._figures.items() if value is not None},
            "history": [_plain(entry) for entry in self._trainer.state.log_history],
            "metrics": {name: list(map(float, values)) for name, values in metrics_of(self._trainer).items()},
            "callbacks": {name: state for name, state in states.items() if state and not obstacle(state)},
        }

    def continue_own(self) -> None:
        """Complete a checkpoint of the Trainer that continues this run. The Trainer restores only its log from that."""
        trainer = self._trainer
        for callback in trainer.callback_handler.callbacks:
            saved = getattr(trainer.state, "stateful_callbacks", {}).get(type(callback).__name__)
            if isinstance(saved, dict) and hasattr(callback, "from_state"):
                _set_attributes(callback, saved.get("attributes", {}))
        entries = [entry for entry in trainer.state.log_history if "loss" in entry]
        steps = [0, *(entry["step"] for entry in entries)]
        if steps[-1] == trainer.state.global_step:
            trainer._total_loss_scalar = sum(e["loss"] * (e["step"] - before) for e, before in zip(entries, steps))
            trainer._initial_global_step = 0

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """The Trainer must be at the step at which it continues. That is later if the peers have averaged."""
        step = int(self._trainer.state.global_step)
        is_current = state.get("step", step) == step
        log = self._trainer.state.log_history
        log[:] = _merged([_plain(entry) for entry in state["history"]], log, step)
        for owner, name in self._counters():
            if name in state and (is_current or name not in OF_MEANS):
                value = float(state[name])
                setattr(owner, name, int(value) if isinstance(getattr(owner, name), int) else value)
        if is_current:
            self._loaded = float(state["unlogged"]), _plain(state.get("figures", {}))
        if "metrics" in state:
            metrics = metrics_of(self._trainer)
            metrics.clear()
            metrics.update({str(name): list(map(float, values)) for name, values in state["metrics"].items()})
        for name, callback in self._callbacks().items():
            if name in state.get("callbacks", {}):
                _restore(callback, state["callbacks"][name])


def _state_of(callback: Any) -> Any:
    """Return what a callback exports in the Trainer's way or in PyTorch's, or None."""
    if hasattr(callback, "state_dict") and hasattr(callback, "load_state_dict"):
        return callback.state_dict()
    return callback.state().get("attributes") if hasattr(callback, "from_state") else None


def _restore(callback: Any, state: Any) -> None:
    if hasattr(callback, "load_state_dict"):
        callback.load_state_dict(state)
    else:
        _set_attributes(callback, state)


def _set_attributes(callback: Any, values: dict[str, Any]) -> None:
    for name in callback.state().get("attributes", {}).keys() & values.keys():
        setattr(callback, name, values[name])


def _plain(entry: dict[str, Any]) -> dict[str, Any]:
    """Return the numbers and texts of an entry, in Python's own types."""

    def convert(value: Any) -> Any:
        if isinstance(value, (bool, str)):
            return value
        return int(value) if isinstance(value, Integral) else float(value)

    return {str(name): convert(value) for name, value in entry.items() if isinstance(value, (Real, str))}


def _scores(entry: dict[str, Any]) -> list[str]:
    return [name for name in entry if name.startswith("eval_")]


def _merged(theirs: list[dict[str, Any]], own: list[dict[str, Any]], step: int) -> list[dict[str, Any]]:
    """Return a loaded log, with the evaluations before a step that only this peer has run."""
    known: dict[str, list[int]] = {}  # the steps at which the loaded log has each score
    for entry in theirs:
        for name in _scores(entry):
            known.setdefault(name, []).append(entry.get("step", 0))
    missing = []
    previous: dict[str, int] = {}  # the step of this peer's last evaluation with each score
    for entry in own:
        at, scores = entry.get("step", step), _scores(entry)
        # After skipping steps, a peer runs an evaluation that was due at one of them.
        is_known = any(
            other == at or previous.get(name, -1) < other < at for name in scores for other in known.get(name, ())
        )
        if scores and at < step and not is_known:
            missing.append(entry)
        previous.update(dict.fromkeys(scores, at))
    return sorted(theirs + missing, key=lambda entry: entry.get("step", 0)) if missing else theirs
