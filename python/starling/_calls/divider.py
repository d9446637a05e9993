"""Follows the calls and the backward passes of a script, and divides the outermost calls that allow it."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable
from functools import partial
from typing import Any

from torch import nn

from .._clock.overhead import overhead
from .._hooks import backward, calls, gradients
from . import deferred
from .site import Site
from .steps import Steps
from .verdicts import Verdict, Verdicts

PARALLEL = nn.DataParallel, nn.parallel.DistributedDataParallel  # these have their own hooks on the parameters


class Listener:
    """The owner of a Divider. It overrides what it needs."""

    def follows(self) -> bool:
        """Report whether calls and backward passes matter now."""
        return True

    def before_call(self, site: Site) -> None:
        """Take note of an outermost call with trained parameters."""

    def after_call(self, site: Site, verdict: Verdict) -> None:
        """Take note of what is known about that call."""

    def before_backward(self, roots: Any) -> None:
        """Take note of a backward pass from one tensor or several."""


class Divider:
    """It patches PyTorch until close. Without steps, it only tries the calls."""

    def __init__(self, listener: Listener) -> None:
        self.steps: Steps | None = None
        self.observations = 0
        self.observed = 0  # the nanoseconds of the outermost calls among those
        self._listener = listener
        self._owner = os.getpid(), threading.get_ident()
        self._verdicts = Verdicts()
        self._depth = 0  # of the modules that are running whole
        self._interception = calls.Interception(self._call)
        self._undo = backward.follow(overhead.of(self._after_backward), overhead.of(self._before_backward))
        self.works = self._interception.works and self._undo is not None and gradients.can_watch()

    def close(self) -> None:
        """Leave the script alone."""
        self.works = False
        self._interception.end()
        if self._undo is not None:
            self._undo()

    def is_active(self) -> bool:
        """Report whether the caller is the script, in the thread that trains."""
        is_script = self.works and self._owner == (os.getpid(), threading.get_ident()) and not gradients.are_unwatched()
        return is_script and self._listener.follows()

    def _before_backward(self, roots: Any) -> None:
        if self.is_active():
            self._listener.before_backward(roots)
            if self.steps is not None:
                self.steps.before_backward()

    def _after_backward(self) -> None:
        if self.steps is not None and self.is_active():
            self.steps.after_backward()

    def _undivided(self, original: Callable[..., Any], module: Any, /, *args: Any, **options: Any) -> Any:
        """Call a module, and leave the calls of its layers alone too."""
        was_paused, self._interception.is_paused = self._interception.is_paused, True
        try:
            return original(module, *args, **options)
        finally:
            self._interception.is_paused = was_paused

    def _call(self, original: Callable[..., Any], module: Any, args: tuple[Any, ...], options: dict[str, Any]) -> Any:
        if not self.is_active():
            return original(module, *args, **options)
        undivided = partial(self._undivided, original)
        with overhead:
            if any(isinstance(each, deferred.Deferred) for each in (*args, *options.values())):
                args, options = deferred.resolved((args, options))
            site = Site(undivided, module, args, options)
            is_outermost = bool(site.trained) and not self._depth
            if is_outermost:
                self._listener.before_call(site)
            verdict = self._verdict_on(site)
        run = partial(undivided, module, *args, **options)
        if verdict is None:
            return run()
        if verdict.why:
            output = self._call_layers(partial(original, module, *args, **options))
        elif verdict.is_open:
            output = self._observe(site, verdict, args, options, run)
        else:
            output = self._divide(site, verdict, args, run)
        if is_outermost:
            self._listener.after_call(site, verdict)
        return output

    def _verdict_on(self, site: Site) -> Verdict | None:
        """Return None for a call that stays whole together with its layers."""
        steps = self.steps
        is_ordinary = self.works and not isinstance(site.module, PARALLEL) and not calls.is_checkpointed()
        if not site.parameters or not is_ordinary or steps is None and not site.learns:
            return None
        verdict = self._verdicts.of(site)
        if steps is not None and not site.learns and not verdict.is_regular(steps.sums):
            return None
        if steps is not None and not all(id(p) in steps.places for p in site.trained):
            verdict.reject("it has parameters that were not trained when the run began")
        elif steps is not None:
            verdict.count(site, steps.sums)
        return verdict

    def _call_layers(self, run: Callable[[], Any]) -> Any:
        """Make a call whole. Those of its layers may still be divided."""
        self._depth += 1
        try:
            return run()
        finally:
            self._depth -= 1

    def _observe(
        self, site: Site, verdict: Verdict, args: tuple[Any, ...], options: dict[str, Any], run: Callable[[], Any]
    ) -> Any:
        if self.steps is not None:
            with overhead:
                self.steps.note_trial()
        began = overhead.script_time()
        with gradients.unwatched():
            output = verdict.observe(site, args, options, run)
        self.observations += 1
        self.observed += 0 if self._depth else overhead.script_time() - began
        return output

    def _divide(self, site: Site, verdict: Verdict, args: tuple[Any, ...], run: Callable[[], Any]) -> Any:
        if self.steps is None or site.rows < 2 * verdict.grain:
            with site.own_random_numbers(verdict.next_label()):
                return run()
        output = self.steps.call(site, verdict, run)
        if verdict.returns is None or output is args[verdict.returns]:
            return output
        args[verdict.returns].update(output)
        return args[verdict.returns]
