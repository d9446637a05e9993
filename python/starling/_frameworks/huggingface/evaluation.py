"""Divides the evaluations of a Hugging Face Trainer. The Trainer still combines the results of all batches itself."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from copy import copy
from itertools import islice
from operator import length_hint
from typing import Any

from ..._evaluation import tensors
from ..._evaluation.division import Division, Evaluations, groups
from ..._hooks import batches
from ..._hooks.trainer import Overrides, overriding
from ...mesh import Mesh

# The modules whose steps are known to change nothing but trl's lists of figures.
KNOWN = ("transformers.trainer", "transformers.trainer_seq2seq", "trl.trainer.sft_trainer", "trl.trainer.dpo_trainer")


def divide(mesh: Mesh, trainer: Any, overrides: Overrides) -> None:
    """Divide the periodic evaluations until the overrides are released."""
    if trainer.args.eval_strategy != "no":
        periodic = _Periodic(mesh, trainer)
        overrides.wrap("evaluation_loop", periodic.evaluate)
        overrides.wrap("_maybe_log_save_evaluate", periodic.after_step)


class _Periodic:
    """Divides each evaluation if it can, and otherwise leaves it to the speaker if the peers average."""

    def __init__(self, mesh: Mesh, trainer: Any) -> None:
        self._mesh = mesh
        self._trainer = trainer
        self._evaluations = Evaluations(mesh)
        methods = type(trainer).evaluation_loop, type(trainer).prediction_step, type(trainer).compute_loss
        self._divides = all(each.__module__ in KNOWN for each in methods) and not hasattr(trainer, "_stored_metrics")
        self._trains_since: float | None = None
        self._is_short = False  # the speaker is back from an evaluation before the run has reached the next

    def after_step(self, original: Callable[..., None], *args: Any, **options: Any) -> None:
        control, began = self._trainer.control, time.monotonic()
        trains_since = self._trains_since = self._trains_since or began
        if control.should_evaluate and not self._divides and self._is_short and self._mesh.session.decision.defers():
            control.should_evaluate = False
        evaluates = control.should_evaluate
        original(*args, **options)
        if evaluates:
            self._trains_since = time.monotonic()
            self._is_short = self._trains_since - began < began - trains_since

    def evaluate(self, original: Callable[..., Any], loader: Any, *args: Any, **options: Any) -> Any:
        trainer, state = self._trainer, self._trainer.state
        by_steps = trainer.args.eval_strategy == "steps"
        period = state.global_step // state.eval_steps if by_steps else int(state.epoch or 0)
        divides = self._divides and trainer.control.should_evaluate and length_hint(loader) > 1
        division = self._evaluations.begin(period, options.get("metric_key_prefix")) if divides else None
        if division is None:
            return original(loader, *args, **options)
        with ExitStack() as patches:
            _Pass(trainer, loader, division).patch(patches)
            output = original(loader, *args, **options)
        self._divides = division.shares
        return output


class _Pass:
    """One call of evaluation_loop."""

    def __init__(self, trainer: Any, loader: Any, division: Division) -> None:
        self._trainer = trainer
        self._loader = loader
        self._division = division
        self._figures = getattr(trainer, "_metrics", {}).get("eval", {})
        self._window: list[Any] = []  # read, but not begun
        self._results: Iterator[Any] = iter(())

    def patch(self, patches: ExitStack) -> None:
        if undo := batches.intercept(self._loader, self._read_ahead):
            patches.callback(undo)
            patches.enter_context(overriding(self._trainer, "prediction_step", self._predict))

    def _read_ahead(self, original: Callable[[], Iterator[Any]]) -> Iterator[Any]:
        iterator = original()
        left = len(self._loader)
        for window in groups(islice(iterator, left), self._division.window):
            self._window = window
            for batch in window:
                left -= 1
                self._loader.end_of_dataloader = left == 0  # accelerate shortens the results of the last batch
                yield batch
        for batch in iterator:  # none, unless the length is wrong
            self._window = [batch]
            yield batch

    def _predict(self, original: Callable[..., Any], model: Any, _batch: Any, *args: Any, **options: Any) -> Any:
        def compute(batch: Any) -> tuple[Any, Any]:
            before = {name: len(values) for name, values in self._figures.items()}
            result = original(model, copy(batch), *args, **options)
            added = {name: values[before.get(name, 0) :] for name, values in self._figures.items()}
            return result, [tensors.encode(result), added]

        if self._window:
            self._results = self._division.run(self._window, compute, self._decode)
            self._window = []
        return next(self._results)

    def _decode(self, note: Any) -> Any:
        loss, logits, labels = tensors.decode(note[0], self._trainer.args.device)
        added = {name: list(map(float, values)) for name, values in note[1].items()}
        for name, values in added.items():
            if values:  # trl divides by the length
                self._figures.setdefault(name, []).extend(values)
        return loss, logits, labels
