"""Follows the optimizers and the calls of a script, and joins the run after its first step."""

from __future__ import annotations

import atexit
import logging
import sys
import weakref
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from .._auto import command, plain
from .._calls.divider import Divider, Listener
from .._calls.site import Site
from .._calls.verdicts import Verdict
from .._clock.overhead import overhead
from .._hooks import calls, step
from .._refusal import refuse
from .._session import generators, verification
from .._summing import ranks
from .._summing.replica import parameters_of
from ..mesh import Mesh
from . import joining
from .steps import Steps

log = logging.getLogger("starling")

NO_SHARING = "this loop has no edits, so it needs peers that share batches. Leave out --set, or change these lines:"


class Loop(Listener):
    """The training loop of one process."""

    def __init__(self) -> None:
        self.defers = False  # the loop of --loss decides whether it begins
        self._divider: Divider | None = None  # from the first optimizer on
        self._optimizers: list[weakref.ref[Any]] = []
        self._has_ended = False
        self._adopted: Mesh | None = None  # see adopt
        self._steps: Steps | None = None  # while it takes part in the run
        self._reasons: dict[str, bool] = {}  # for which calls stay whole, and whether the user knows each
        # These describe the script until it joins.
        self._called: dict[int, Any] = {}  # the outermost modules with trained parameters
        self._verdicts: dict[Verdict, int] = {}  # on their calls, each with the step of its latest
        self._step = 0  # see count_step
        self._trained: dict[int, Any] = {}  # their parameters that have required a gradient
        self._rows = 0  # the most in one of those
        self._has_differentiated = False
        self._has_stepped = False

    @property
    def is_undecided(self) -> bool:
        """Whether a further step would show if its calls can be divided.

        It would not if a call with an open verdict has not recurred, as when a text argument differs each time.
        """
        latest = [seen for verdict, seen in self._verdicts.items() if verdict.is_open]
        do_all_recur = bool(latest) and min(latest) >= self._step - 1
        return do_all_recur and not any(each.why for each in self._verdicts)

    def count_step(self) -> None:
        """Note that the script has ended a step while this loop defers."""
        self._step += 1

    @property
    def can_divide(self) -> bool:
        """Whether all outermost calls have passed their trials."""
        return bool(self._verdicts) and all(verdict.finding for verdict in self._verdicts)

    @property
    def observed(self) -> int:
        """The nanoseconds of the first of those."""
        return self._divider.observed if self._divider else 0

    def optimizers(self) -> list[Any]:
        """Return those that still exist."""
        return [optimizer for reference in self._optimizers if (optimizer := reference()) is not None]

    def model(self) -> Any:
        """Return one module with all that the script trains."""
        trained = [p for each in self.optimizers() for p in parameters_of(each) if p.requires_grad]
        places = {id(p): i for i, p in enumerate(trained)}

        def place(module: Any) -> int:  # the peers may call their modules in another order
            return min(places.get(id(p), len(places)) for p in module.parameters())

        return joining.model_of(sorted(self._called.values(), key=place), trained)

    @contextmanager
    def unfrozen(self) -> Iterator[None]:
        """Make the run include the parameters that are frozen only for now, such as those of a GAN's critic."""
        with ExitStack() as stack:
            for p in self._trained.values():
                stack.callback(p.requires_grad_, p.requires_grad)
                p.requires_grad_()
            yield

    def add(self, optimizer: Any) -> None:
        """Follow a new optimizer. The first one patches PyTorch."""
        if not self.follows() or not calls.is_supported():
            return
        self._divider = self._divider or Divider(self)
        self._optimizers.append(weakref.ref(optimizer))
        step.replace(optimizer, overhead.of(self._before_step), self._after_step)

    def adopt(self, mesh: Mesh) -> bool:
        """Begin at the next call in a mesh that a library has opened, as for begin. Report whether that is possible."""
        reading = mesh.session.clock.reading
        is_free = not (self._has_ended or self.defers or self._steps)
        can_share = mesh.ranks == 1 and reading.sharing and reading.sums and not joining.obstacle_of(mesh)
        if not (is_free and can_share and calls.is_supported()):
            return False
        joining.commit(mesh)
        self._adopted = mesh
        return True

    def begin(self, mesh: Mesh) -> None:
        """Divide the calls from now on. The mesh must have been created inside generators.in_common."""
        assert self._divider is not None
        optimizers = self.optimizers()
        steps = Steps(mesh, lambda: optimizers, self._rows)
        if not steps.sharing.offers:
            refuse(f"{NO_SHARING}\n{plain.edits(optimizers[0])}")
        self._steps = steps
        self._divider.steps = steps.divided
        self._called = {}
        self._trained = {}
        self._tell_reasons()
        atexit.register(self.finish)

    def finish(self) -> None:
        """Count the last step, and end. This must run before the mesh closes."""
        steps, has_failed = self._steps, getattr(sys, "last_value", None) is not None
        if steps is not None and not has_failed:
            mesh = steps.mesh
            if mesh.active and not mesh.session.forked and not mesh.session.stopped:
                steps.end()
        self.end()

    def end(self) -> None:
        """Leave the script alone from now on."""
        if self._divider is not None:
            self._divider.close()
        if self._steps is not None:
            self._steps.divided.close()
        self._has_ended = True
        self._adopted = None
        self._steps = None
        self._called = {}
        self._trained = {}
        self._verdicts = {}

    def follows(self) -> bool:
        if self._steps is not None:
            return self._steps.mesh.active  # or else a trainer has begun the next training
        if self._adopted is not None:
            return self._adopted.active
        return not self._has_ended and Mesh.current is None and ranks.count() == 1 and command.may_attach()

    def before_call(self, site: Site) -> None:
        if self._steps is not None:
            return
        self._called.setdefault(id(site.module), site.module)
        self._trained.update((id(p), p) for p in site.trained)
        self._rows = max(self._rows, site.rows)
        if self._adopted is not None:
            self.begin(self._adopted)
            return
        if self.defers or not self._has_stepped or not self.optimizers():
            return
        if not command.LOSS and plain.may_attach_later():
            self.end()
            return
        with self.unfrozen(), generators.in_common():
            self.begin(joining.join(self.model(), self.optimizers(), "a PyTorch loop"))

    def after_call(self, site: Site, verdict: Verdict) -> None:
        if self._steps is None:
            self._verdicts[verdict] = self._step
        is_short_batch = site.rows == 1 and self._steps is not None and self._steps.divided.divisible
        if verdict.why and not is_short_batch:
            self._reasons.setdefault(f"{type(site.module).__name__}, because {verdict.why}", False)
            self._tell_reasons()

    def _tell_reasons(self) -> None:
        for reason, is_told in self._reasons.items() if self._steps else ():
            if not is_told:
                self._reasons[reason] = True
                log.warning("the peers can divide at most some layers of %s", reason)

    def before_backward(self, roots: Any) -> None:
        self._has_differentiated = True
        if self._steps is not None:
            self._steps.add_loss(roots)

    def _before_step(self, optimizer: Any) -> bool:
        steps = self._steps
        if self._divider is None or not self._divider.is_active() or calls.is_in_backward():
            return True
        if steps is None and verification.is_wanted() and not self.defers:
            self._after_step(optimizer, None)
            return False  # the peers must compare their gradients at the initial weights
        if steps is None:
            return True
        steps.complete()
        if steps.is_replaced and any(id(p) in steps.divided.places for p in parameters_of(optimizer)):
            steps.sharing.exchange_state()  # the script may evaluate or save before the step's turn
            return False
        return True

    def _after_step(self, _optimizer: Any, _loss: Any) -> None:
        self._has_stepped |= self._has_differentiated
