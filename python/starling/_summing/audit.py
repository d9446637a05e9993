"""This peer's part in the audits, in which all peers repeat one piece of work. internal/batches/audit compares them."""

from __future__ import annotations

import math
import secrets
from collections.abc import Callable
from contextlib import ExitStack
from enum import Enum
from functools import partial
from typing import Any

from .._session.generators import Generators
from . import sketch
from .observer import Observer
from .traces import Snapshot, check_unchanged, without_dropout

PROCESS = secrets.randbits(52) | 1  # tells the agent that the script has started again


class Method(Enum):
    """How a loop takes part in an audit."""

    PIECE = "piece"  # it trains a small piece of the batch before its task, and discards that
    WHOLE = "whole"  # its task is the whole batch
    KEEPS = "keeps"  # it leaves its batches whole, whatever its task is


class Auditor:
    """The audits of one loop."""

    def __init__(self, method: Method, model: Any, tensors: list[Any], generators: Generators) -> None:
        """The tensors get the gradients of the model."""
        self.method = method
        self.is_compiled = False  # the loop knows that torch.compile will run the model
        self.observer: Observer | None = None  # during an audit
        self._model = model
        self._tensors = tensors
        self._generators = generators
        self._offset = 0  # of the sampled values
        self._longest = 0.0
        self._rounding = 0.0

    def begin(self, step: int) -> Observer:
        """Begin the audit of a step of the run."""
        self.release()
        self._offset = step
        self.observer = Observer(self._model, self._generators, self.is_compiled)
        return self.observer

    def release(self) -> None:
        """End the audit."""
        observer, self.observer = self.observer, None
        if observer is not None:
            observer.pause()

    def describe_task(self, factor: float, loss: float) -> dict[str, Any]:
        """Return the sample of a whole batch, whose gradient is that of the tensors times a factor."""
        return self._describe(factor * sketch.gradients(self._tensors, self._offset), loss)

    def repeat(self, run: Callable[[], Any], owners: list[Any], factor: float, measures: bool) -> dict[str, Any]:
        """Return the sample of a piece, or an empty one after an overflow.

        run seeds the generators, trains the piece, and returns its loss. What it changes in the model and in the owners
        is undone. With measures, a further pass shows how much the gradient depends on rounding.
        """
        observer = self.observer
        assert observer is not None
        one_pass = partial(self._pass, observer, run, owners)
        values, loss = one_pass()
        if (measures or not self._rounding) and sketch.is_usable(values) and not observer.is_compiled:
            observer.perturbs = True
            again, _ = one_pass()
            observer.perturbs = False
            check_unchanged(values, again, lambda: one_pass()[0])
            self._rounding = max(sketch.distance(again, values), observer.precision) if sketch.is_usable(again) else 0
        return self._describe(factor * values, loss)

    def _pass(self, observer: Observer, run: Callable[[], Any], owners: list[Any]) -> tuple[Any, float]:
        with ExitStack() as stack:
            stack.callback(Snapshot(self._model, *owners, holders=self._tensors).restore)
            stack.callback(observer.pause)
            if not observer.is_compiled:
                stack.enter_context(without_dropout(self._model))
            for tensor in self._tensors:
                tensor.grad = None
            loss = run()
            values = sketch.gradients(self._tensors, self._offset)
        return values, float(loss)

    def _describe(self, values: Any, loss: float) -> dict[str, Any]:
        observer, projected = self.observer, sketch.of(values)
        if observer is None or projected is None:
            return {}
        self._longest = max(self._longest, sketch.length(projected))
        return {
            "sketch": projected,
            "loss": loss if math.isfinite(loss) else 0,
            "longest": self._longest,
            "inputs": PROCESS % (1 << 32) if observer.inputs is None else observer.inputs,  # unknown ones may differ
            "noise": observer.noise,
            "precision": observer.precision,
            "rounding": self._rounding,
            "whole": self.method is not Method.PIECE,
        }
