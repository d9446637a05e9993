"""Compares the results of a holder with those of a pass that this peer has computed itself, inside its model."""

from __future__ import annotations

from collections.abc import Hashable
from functools import partial
from itertools import repeat
from typing import Any

import numpy as np
import torch

from .._summing import codes, sketch
from .._summing.observer import kernels
from .._summing.traces import HALF_TOLERANCE, tolerance_of
from . import layers
from .calls import Call
from .errands import Attempt, Order, Result

MAX_MISSES = 3


class Verdicts:
    """What the trials have shown. Each is about one holder's layer, in one state and with one form of arguments."""

    def __init__(self) -> None:
        self._states: dict[str, dict[Hashable, int | None]] = {}  # the holder's digest, or None after a failure
        self._misses: dict[str, int] = {}  # trials in a row that have had no results

    def states(self, holder: str, call: Call) -> list[int] | None:
        """Return the digests of a holder's layers, if all have passed."""
        found = [self._states.get(holder, {}).get(key) for key in _keys(call)]
        passed = [state for state in found if state is not None]
        return passed if len(passed) == len(found) else None

    def is_due(self, holder: str, call: Call) -> bool:
        """Report whether a trial could let a holder compute a call."""
        found = [self._states.get(holder, {}).get(key, ...) for key in _keys(call)]
        return None not in found and ... in found

    def note(self, attempt: Attempt, call: Call, problem: str) -> bool:
        """Keep the outcome of a trial, and report whether the holder has failed. Without results, it has some tries."""
        holder = attempt.holder
        self._misses[holder] = 0 if attempt.has(Result.GRADIENTS) else self._misses.get(holder, 0) + 1
        if 0 < self._misses[holder] < MAX_MISSES:
            return False
        states = repeat(None) if problem or attempt.states is None else attempt.states
        self._states.setdefault(holder, {}).update(zip(_keys(call), states))
        return bool(problem)

    def forget(self, holder: str) -> None:
        """Ask for new trials."""
        self._states.pop(holder, None)


def _keys(call: Call) -> list[Hashable]:
    forms = ((_form(args), *options, _form(tuple(options.values()))) for args, options in call.arguments)
    return [(layer.index, layer.usual.digest, call.autocast, form) for layer, form in zip(call.layers, forms)]


def _form(value: Any) -> Hashable:
    if type(value) is tuple:
        return tuple(map(_form, value))
    return (value.dtype, value.dim()) if isinstance(value, torch.Tensor) else type(value)


class Trial:
    """Watches the script's backward pass through some layers, and then gives holders the same input and gradient.

    A value that leaves those layers in another way than by their output thus shows as a difference.
    """

    def __init__(self, order: Order, holders: list[str], x: torch.Tensor, y: torch.Tensor) -> None:
        self.call = order.call
        self._order = order
        self._holders = holders
        self._x = _sample(x)
        self._y = _sample(y)
        self._tolerance = tolerance_of([x], order.call.autocast is not None)
        self._trained = layers.trained_in(order.call.layers)
        self._found: dict[Any, Any] = {}  # samples of gradients, by the place of a parameter or "x"
        self._attempts: list[Attempt] = []
        self._hooks = [y.register_hook(order.go_back)]
        for key, t in ("x", x), *enumerate(self._trained):
            if t.requires_grad:
                self._hooks.append(t.register_hook(partial(self._note, key)))

    def _note(self, key: Any, gradient: torch.Tensor) -> None:
        self._found[key] = _sample(gradient)

    def ask(self) -> None:
        """Stop watching, and ask the holders if there has been a backward pass with finite values."""
        self.close()
        is_usable = self._found and all(np.isfinite(each).all() for each in self._found.values())
        if is_usable and self._order.dy is not None:
            self._attempts = [Attempt(self._order, holder, None) for holder in self._holders]

    def outcomes(self, deadline: float) -> list[tuple[Attempt, str]]:
        """Return each attempt with its problem, or with an empty string."""

        def have_ended() -> bool:
            return all(each.failure or each.has(Result.GRADIENTS) for each in self._attempts)

        self._order.wait_for(have_ended, deadline)
        outcomes = [(each, self._problem(each)) for each in self._attempts]
        self.close()
        return outcomes

    def close(self) -> None:
        """End the trial."""
        while self._hooks:
            self._hooks.pop().remove()
        for attempt in self._attempts:
            attempt.close()

    def _problem(self, attempt: Attempt) -> str:
        """Another kind of device has other dropout, which changes the gradient of an adapter far more than the rest."""
        if not attempt.has(Result.GRADIENTS):
            return attempt.failure or "it has not answered in time"
        has_other_noise = self.call.has_drawn and attempt.kernels != kernels(self.call.device)
        tolerance = HALF_TOLERANCE if has_other_noise else self._tolerance
        pairs = [("output", _sample(attempt.take(Result.OUTPUT)) - self._x, self._y - self._x, tolerance)]
        if "x" in self._found:
            pairs.append(("gradient", _sample(attempt.take(Result.INPUT_GRADIENT)), self._found["x"], tolerance))
        if self._trained and not has_other_noise:
            theirs = [_sample(each, p) for each, p in zip(attempt.take(Result.GRADIENTS), self._trained)]
            ours = [self._found.get(place, 0 * each) for place, each in enumerate(theirs)]
            limit = tolerance if self._order.terms.bits == codes.EXACT else HALF_TOLERANCE
            pairs.append(("adapter's gradient", np.concatenate(theirs), np.concatenate(ours), limit))
        for name, found, expected, limit in pairs:
            if not sketch.length(found - expected) <= limit * sketch.length(expected):
                return f"its {name} differs by {sketch.distance(found, expected):.1%}"
        return ""


def _sample(t: Any, like: Any = None) -> Any:
    return sketch.sample([t], [t if like is None else like])
