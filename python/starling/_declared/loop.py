"""Follows the backward passes and the optimizers of a script, and joins the run after its first step."""

from __future__ import annotations

import atexit
import logging
import sys
import weakref
from collections.abc import Callable
from contextlib import nullcontext
from typing import Any

import torch

from .._auto import command
from .._clock.overhead import overhead
from .._hooks import backward, fetching, gradients, step
from .._hooks.patches import around
from .._refusal import refuse
from .._session import generators, verification
from .._session.stopping import Stopped
from .._summing import ranks
from .._summing.replica import parameters_of
from .._summing.scales import scaler_class
from .._unedited.joining import join as join_run
from .._unedited.loop import Loop as CallsLoop
from . import joining, refusals
from .batches import Batches, Reader
from .engines import Engines
from .models import Calls
from .refusals import Doubts
from .steps import Steps

log = logging.getLogger("starling")

MAX_STEPS_ON_FIRST_BATCH = 32  # the critic of a GAN takes several
PASSES = 3  # the time of a forward and a backward pass, in that of the first
LEAST_OUTSIDE = 10_000_000  # nanoseconds; in a first step, a shorter time is that of warming up
FEWER_ROWS = "starling: with --loss, a batch has only this peer's rows, so the loop must accept any number of them"


class Loop:
    """The training loop of one process."""

    def __init__(self, is_sum: bool, calls: CallsLoop, may_attach: Callable[[], bool] = command.may_attach) -> None:
        """calls takes over if it can divide the model's calls, unless most of a step is spent outside them."""
        self._is_sum = is_sum
        self._may_attach = may_attach
        self._rival = calls
        calls.defers = True
        self._outside: int | None = None  # the nanoseconds of its first batch outside the model
        self._batches = Batches(overhead.of(self._before_batch))
        self._calls = Calls()
        self._doubts = Doubts(self._give_up)
        self._engines = Engines(self._sum)
        self._optimizers: list[weakref.ref[Any]] = []  # that have stepped
        self._steps: Steps | None = None  # while it takes part in the run
        self._is_patched = False
        self._is_aside = False  # it is joining, or has left the run
        self._is_in_backward = False
        self._passes_in_step: int | None = None  # backward passes since an optimizer's step began; None outside one
        self._is_summing = False  # that may take a backward pass of its own
        self._scales = False  # the loss of a backward pass is not the script's

    def install(self) -> None:
        """Patch PyTorch."""
        around(torch.optim.Optimizer, "__init__", self._create_optimizer)
        around(scaler_class(), "scale", self._scale)
        follows = backward.follow(overhead.of(self._after_backward), overhead.of(self._before_backward)) is not None
        self._is_patched = follows and fetching.intercept(self._reader_of) and gradients.before_use((), self._sum)
        gradients.release()

    def _applies(self) -> bool:
        return not self._is_aside and not fetching.is_worker() and self._may_attach()

    # Loaders.

    def _reader_of(self, loader: Any) -> Reader | None:
        return Reader(self._batches, loader) if self._applies() else None

    def _before_batch(self) -> Steps | None:
        if self._is_aside:
            return None
        if self._steps is None and self._batches.has_trained and self._is_patched and not self._rival.is_undecided:
            with self._rival.unfrozen() if self._rival.can_divide else nullcontext():
                self._join()
        if self._is_aside:
            return None
        if self._steps is None:
            if not self._optimizers and self._calls.has_moved():
                self._doubts.note(refusals.NO_OPTIMIZER, True)
            self._engines.patch()
            self._calls.open()
        else:
            self._turn(self._steps)
        return self._steps

    # Backward passes.

    def _scale(self, original: Callable[..., Any], scaler: Any, *args: Any, **options: Any) -> Any:
        self._scales |= scaler.is_enabled()
        return original(scaler, *args, **options)

    def _before_backward(self, loss: Any) -> None:
        if not self._applies() or self._is_summing or gradients.are_unwatched():
            return
        self._is_in_backward = True
        if self._outside is None:
            self._outside = self._batches.time_since_asked() - self._rival.observed
        if self._passes_in_step is not None:
            self._passes_in_step += 1
            if self._passes_in_step > 1:
                self._give_up(refusals.CLOSURE)
        is_fresh = self._batches.is_fresh
        portion = self._batches.differentiate()
        if is_fresh:
            self._doubts.note(refusals.TWO_LOADERS, self._batches.is_ambiguous)
        if steps := self._steps:
            gradients.release()
            steps.reuses_batches |= steps.is_summed and not is_fresh
            self._turn(steps)
            engine = self._engines.current
            is_scaled = self._scales or engine is not None and engine.fp16_enabled()
            steps.before_backward(portion, loss, is_loss=getattr(loss, "numel", int)() == 1 and not is_scaled)

    def _after_backward(self) -> None:
        if gradients.are_unwatched():
            return
        self._is_in_backward = False
        steps = self._steps
        if not self._optimizers:
            self._calls.mark()
        if steps is None or self._is_summing:
            return
        steps.after_backward()
        if self._engines.current is None:  # an engine reads the gradients after each backward pass
            gradients.before_use(steps.ids, self._sum, steps.classes)

    def _sum(self) -> None:
        gradients.release()
        steps, this = self._steps, self._batches.current
        if steps is None or this is None or not steps.awaits_sum:
            return
        self._is_summing = True
        try:
            with overhead:
                steps.sum(ends_pass=this.has_ended)
        finally:
            self._is_summing = False
        self._doubts.note(refusals.MASTERS, not steps.has_had_gradients)
        self._doubts.note(refusals.KEPT_BATCHES, steps.lacks_rows and this.replays)

    def _turn(self, steps: Steps) -> None:
        steps.turn()
        if steps.mesh.session.stopped:
            raise Stopped

    # Optimizers.

    def _create_optimizer(self, original: Callable[..., None], optimizer: Any, *args: Any, **options: Any) -> None:
        original(optimizer, *args, **options)
        if self._applies():
            step.replace(optimizer, overhead.of(self._before_step), overhead.of(self._after_step))

    def _stepping(self) -> list[Any]:
        """Return the optimizers that have stepped, and still exist."""
        return [optimizer for reference in self._optimizers if (optimizer := reference()) is not None]

    def _before_step(self, optimizer: Any) -> bool:
        if not self._applies():
            return True
        if self._is_in_backward:
            self._give_up(refusals.IN_BACKWARD)
        if optimizer not in self._stepping():
            self._optimizers.append(weakref.ref(optimizer))
        self._passes_in_step = 0
        if engine := self._engines.current:
            self._check_engine(engine, optimizer)
        elif steps := self._steps:
            self._sum()
            if any(p.grad is not None for p in parameters_of(optimizer) if id(p) not in steps.ids):
                self._leave(steps)
            elif steps.is_replaced:  # the script may evaluate or save before the step's turn
                steps.sharing.exchange_state()
                self._after_step(optimizer, None)
                return False
        if self._steps is None and not self._is_aside and verification.is_wanted():
            self._after_step(optimizer, None)
            return False  # the peers must compare their gradients at the initial weights
        return True

    def _check_engine(self, engine: Any, optimizer: Any) -> None:
        """Stop unless the gradient that an optimizer is about to apply is the engine's, and has been summed."""
        if optimizer is not engine.basic_optimizer:
            refuse(refusals.TWO_ENGINES)
        if self._steps and self._steps.awaits_sum:
            refuse(refusals.NO_BOUNDARY)

    def _after_step(self, optimizer: Any, _loss: Any) -> None:
        if self._passes_in_step is None:  # it has wrapped another optimizer
            return
        self._passes_in_step = None
        if not self._batches.confirm():
            self._give_up(refusals.THREAD)
        if self._steps is None and not self._is_aside and optimizer is self._stepping()[0]:
            self._rival.count_step()
            this = self._batches.current
            has_batch = self._is_patched and this is not None and not this.has_ended
            why = refusals.NO_LOADER if self._is_patched else refusals.NO_HOOK
            self._doubts.note(why, True, MAX_STEPS_ON_FIRST_BATCH if has_batch else refusals.PATIENCE)

    # The run.

    def _join(self) -> None:
        this = self._batches.current
        if this is None or this.start is None:
            return
        engine = self._engines.current
        trained = [p for each in self._stepping() for p in parameters_of(each) if p.requires_grad]
        may_yield = self._rival.can_divide and engine is None
        model = engine.module if engine else self._rival.model() if may_yield else self._calls.model_of(trained)
        if why := joining.obstacle_of(model, this.start):
            self._give_up(why)
            return
        optimizers = (lambda: [engine.optimizer]) if engine else self._stepping
        self._calls.close()
        self._is_aside = True  # the signature of the data may need a loader
        with generators.in_common():
            mesh = join_run(model, self._rival.optimizers() if may_yield else optimizers(), joining.LOOP)
        is_outside = (self._outside or 0) > max(PASSES * self._rival.observed, LEAST_OUTSIDE)
        if joining.agree_on_calls(mesh, prefers=may_yield and not is_outside):
            self._rival.begin(mesh)
            return
        self._rival.end()
        mesh.session.generators.take_over()
        self._batches.order.begin(this.start)
        self._steps = steps = joining.begin(mesh, model, engine, optimizers, this.start, self._is_sum)
        self._is_aside = False
        steps.sharing.describe = lambda _: self._batches.order.describe()
        steps.sharing.holds = self._batches.holds
        atexit.register(self._finish, steps)

    def _give_up(self, why: str) -> None:
        """Leave the loop to the division of its calls, or else end the script."""
        if not self._rival.can_divide:
            refuse(why)
        self._calls.close()
        self._is_aside = True
        self._rival.defers = False

    def _leave(self, steps: Steps) -> None:
        """End the run, and leave the rest of the script as it is."""
        log.warning(
            "an optimizer trains parameters that the first step did not, and a run has one model, so each peer trains "
            "on alone: to finish sooner, train that model in a command of its own"
        )
        steps.end()
        steps.mesh.close()
        self._steps = None
        self._is_aside = True

    def _finish(self, steps: Steps) -> None:
        """Count the last step. This runs before the mesh closes."""
        gradients.release()
        mesh, error = steps.mesh, getattr(sys, "last_value", None)
        has_ended = error is None and mesh.active and not mesh.session.forked and not mesh.session.stopped
        if has_ended and self._batches.skips.rejects_all:
            refusals.refuse_at_exit(refusals.FULL_BATCHES)
        elif has_ended:
            if ranks.count() == mesh.ranks:  # or else the script has destroyed its process group
                self._is_summing = True
                steps.sum(ends_pass=True)  # batches without an optimizer step have still changed the buffers
            steps.end()
        elif isinstance(error, (RuntimeError, ValueError, IndexError)) and mesh.steps < refusals.PATIENCE:
            print(FEWER_ROWS, file=sys.stderr)
