"""Follows the calls, the backward passes and the optimizers of a script, and joins the run after its first step."""

from __future__ import annotations

import atexit
import logging
import os
import sys
import threading
import weakref
from collections.abc import Callable
from functools import partial
from typing import Any

import torch

from .._auto import command, plain
from .._clock.overhead import overhead
from .._hooks import backward, calls, gradients, step
from .._refusal import refuse
from .._session import generators, verification
from .._session.stopping import Stopped
from .._summing import ranks
from .._summing.replica import parameters_of
from ..mesh import Mesh
from . import deferred, joining
from .site import Site
from .steps import Steps
from .verdicts import Verdict, Verdicts

log = logging.getLogger("starling")

NO_SHARING = "this loop has no edits, so it needs peers that share batches. Leave out --set, or change these lines:"


class Loop:
    """The training loop of one process."""

    def __init__(self, may_attach: Callable[[], bool] = command.may_attach) -> None:
        self._may_attach = may_attach
        self.defers = False  # the loop of --loss decides whether it begins
        self.observed = 0  # the nanoseconds of the outermost calls that it has observed
        self._interception: calls.Interception | None = None  # from the first optimizer on
        self._owner = 0, 0  # the process and the thread that train
        self._optimizers: list[weakref.ref[Any]] = []
        self._verdicts = Verdicts()
        self._called: dict[int, Any] = {}  # the outermost modules with a gradient, until it joins
        self._outermost: set[Verdict] = set()  # on their calls
        self._rows = 0  # the most in one of their calls
        self._depth = 0  # of the modules that are running whole
        self._has_differentiated = False
        self._has_stepped = False
        self._steps: Steps | None = None  # while it takes part in the run
        self._is_busy = False  # in a backward pass or a sum
        self._reasons: dict[str, bool] = {}  # for which calls stay whole, and whether the user knows each

    @property
    def is_undecided(self) -> bool:
        """Whether a further step would show if its calls can be divided."""
        return any(verdict.is_open for verdict in self._outermost) and not any(each.why for each in self._outermost)

    @property
    def can_divide(self) -> bool:
        """Whether all outermost calls with trained parameters have passed their trials, before it has joined."""
        return bool(self._outermost) and all(verdict.finding for verdict in self._outermost)

    def end(self) -> None:
        """Leave the script's calls alone from now on."""
        if self._interception is not None:
            self._interception.end()
        self._may_attach = lambda: False
        self._called = {}
        self._outermost = set()

    def add(self, optimizer: Any) -> None:
        """Follow a new optimizer. The first one patches PyTorch."""
        if self._steps is None and not self._applies():
            return
        if self._interception is None:
            self._owner = os.getpid(), threading.get_ident()
            self._interception = calls.Interception(self._call)
            follows = backward.follow(overhead.of(self._after_backward), overhead.of(self._before_backward))
            if follows is None or not gradients.before_use((), self._sum):
                self._interception.end()
            gradients.release()
        self._optimizers.append(weakref.ref(optimizer))
        step.replace(optimizer, overhead.of(self._before_step), self._after_step)

    def _applies(self) -> bool:
        return Mesh.current is None and ranks.count() == 1 and self._may_attach()

    def _is_own(self) -> bool:
        return self._owner == (os.getpid(), threading.get_ident())

    def optimizers(self) -> list[Any]:
        """Return those that still exist."""
        return [optimizer for reference in self._optimizers if (optimizer := reference()) is not None]

    # Calls.

    def _undivided(self, original: Callable[..., Any], module: Any, /, *args: Any, **options: Any) -> Any:
        """Call a module, and leave the calls of its layers alone too."""
        assert self._interception is not None
        was_paused, self._interception.is_paused = self._interception.is_paused, True
        try:
            return original(module, *args, **options)
        finally:
            self._interception.is_paused = was_paused

    def _call(self, original: Callable[..., Any], module: Any, args: tuple[Any, ...], options: dict[str, Any]) -> Any:
        if self._steps is not None and not self._steps.mesh.active:  # a trainer has begun the next training
            self._steps = None
            self.end()
        if not self._is_own() or self._is_busy or self._steps is None and not self._applies():
            return original(module, *args, **options)
        undivided = partial(self._undivided, original)
        with overhead:
            if any(isinstance(each, deferred.Deferred) for each in (*args, *options.values())):
                args, options = deferred.resolved((args, options))
            site = Site(undivided, module, args, options)
            verdict = self._verdict_on(site)
        run = partial(undivided, module, *args, **options)
        if verdict is None:
            return run()
        if verdict.why:
            return self._call_layers(site, verdict.why, partial(original, module, *args, **options))
        with gradients.unwatched():
            if verdict.is_open:
                began = overhead.script_time()
                output = verdict.observe(site, args, options, run)
                self.observed += 0 if self._depth else overhead.script_time() - began
                return output
            if self._steps is None or site.rows < 2 * verdict.grain:
                with site.own_random_numbers(str(self._rows)):
                    return run()
            output = self._steps.call(site, verdict, run)
        if verdict.returns is not None and output is not args[verdict.returns]:
            args[verdict.returns].update(output)
            return args[verdict.returns]
        return output

    def _verdict_on(self, site: Site) -> Verdict | None:
        """Return None for a call that stays whole together with its layers."""
        if not site.parameters or calls.is_checkpointed():
            return None
        if site.trained and self._steps is None:
            self._note(site)
        steps = self._steps
        if steps is not None and site.learns:
            self._turn(steps)
        if isinstance(site.module, joining.PARALLEL) or steps is None and not site.learns:
            return None
        verdict = self._verdicts.of(site) if site.rows > 1 else Verdict()
        if steps is not None and not site.learns:
            if site.rows > 1 and not verdict.is_regular(steps.number):
                return None
            self._turn(steps)
        if not site.is_understood:
            verdict.reject("one of its arguments is neither a tensor nor a number, nor a container of those")
        elif site.rows < 2:
            verdict.reject("its first tensor has only one row")
        elif steps is not None and not all(id(p) in steps.places for p in site.trained):
            verdict.reject("it has parameters that were not trained when the run began")
        elif steps is not None:
            verdict.count(site)
        if steps is None and site.trained and not self._depth:
            self._outermost.add(verdict)
        return verdict

    def _call_layers(self, site: Site, why: str, run: Callable[[], Any]) -> Any:
        """Make a call whole. Those of its layers may still be divided."""
        if site.trained and not self._depth:
            self._reasons.setdefault(f"{type(site.module).__name__}, because {why}", False)
            self._tell_reasons()
        self._depth += 1
        try:
            return run()
        finally:
            self._depth -= 1

    def _tell_reasons(self) -> None:
        for reason, is_told in self._reasons.items() if self._steps else ():
            if not is_told:
                self._reasons[reason] = True
                log.warning("the peers can divide at most some layers of %s", reason)

    # Backward passes and optimizers.

    def _before_backward(self, roots: Any) -> None:
        if not self._is_own() or self._is_aside():
            return
        self._has_differentiated = True
        if (steps := self._steps) is not None:
            gradients.release()
            self._turn(steps)
            steps.before_backward(roots)

    def _after_backward(self) -> None:
        if (steps := self._steps) is not None and steps.awaits_sum and self._is_own() and not self._is_aside():
            gradients.before_use(steps.places, self._sum)

    def _is_aside(self) -> bool:
        """Report whether a backward pass is one of Starling's own."""
        return self._is_busy or gradients.are_unwatched()

    def _sum(self) -> None:
        gradients.release()
        if (steps := self._steps) is None or not steps.awaits_sum:
            return
        self._is_busy = True
        try:
            with overhead:
                steps.sum()
        finally:
            self._is_busy = False

    def _before_step(self, optimizer: Any) -> bool:
        steps = self._steps
        if steps is None and verification.is_wanted() and self._applies() and not self.defers:
            self._after_step(optimizer, None)
            return False  # the peers must compare their gradients at the initial weights
        if steps is None or not self._is_own() or calls.is_in_backward():
            return True
        self._sum()
        if steps.is_replaced and any(id(p) in steps.places for p in parameters_of(optimizer)):
            steps.sharing.exchange_state()  # the script may evaluate or save before the step's turn
            return False
        return True

    def _after_step(self, _optimizer: Any, _loss: Any) -> None:
        self._has_stepped |= self._has_differentiated

    def _turn(self, steps: Steps) -> None:
        steps.turn()
        if steps.mesh.session.stopped:
            raise Stopped

    # The run.

    def _note(self, site: Site) -> None:
        """Take note of a call with trained parameters, and join at the first one after a step."""
        if self._depth:
            return
        self._called.setdefault(id(site.module), site.module)
        self._rows = max(self._rows, site.rows)
        if self.defers or not self._has_stepped or not (optimizers := self.optimizers()):
            return
        if not command.LOSS and plain.may_attach_later():
            self.end()
            return
        with generators.in_common():
            self.begin(joining.join(self.model(), optimizers, "a PyTorch loop"))

    def model(self) -> Any:
        """Return one module with all that the script trains."""
        trained = [p for each in self.optimizers() for p in parameters_of(each) if p.requires_grad]
        places = {id(p): i for i, p in enumerate(trained)}

        def place(module: Any) -> int:  # the peers may call their modules in another order
            return min(places.get(id(p), len(places)) for p in module.parameters())

        return joining.model_of(sorted(self._called.values(), key=place), trained)

    def begin(self, mesh: Mesh) -> None:
        """Divide the calls from now on. The mesh must have been created inside generators.in_common."""
        optimizers = self.optimizers()
        steps = Steps(mesh, lambda: optimizers, self._rows)
        self._called = {}
        self._outermost = set()
        if not steps.sharing.offers:
            refuse(f"{NO_SHARING}\n{plain.edits(optimizers[0])}")
        self._steps = steps
        self._tell_reasons()
        atexit.register(self._finish, steps)

    def _finish(self, steps: Steps) -> None:
        """Count the last step. This runs before the mesh closes."""
        gradients.release()
        mesh, error = steps.mesh, getattr(sys, "last_value", None)
        if error is None and mesh.active and not mesh.session.forked and not mesh.session.stopped:
            self._sum()
            steps.end()
        self._steps = None
