"""Moves the steps, batches, epochs and schedulers of a Lightning Trainer along the run's clock."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from itertools import chain
from operator import length_hint
from typing import Any

from ..._clock import rates
from ..._clock.positions import Positions
from ..._hooks import batches, fit_loop
from ..._hooks.trainer import Overrides
from ..._loops.cycle import Cycle
from ..._loops.gain import RateGain
from ..._loops.numbers import Numbering
from ..._restore.parts import Held
from ..._session.session import Session
from ..._session.training import SCHEDULES


def can_follow(trainer: Any) -> bool:
    """Report whether the number of steps is known, and Lightning itself steps the optimizer and the schedulers."""
    return bool(
        trainer.lightning_module.automatic_optimization
        and not trainer.strategy.handles_gradient_accumulation
        and rates.adjustable(trainer.optimizers)
        and "line_search_fn" not in trainer.optimizers[0].param_groups[0]  # LBFGS reads its rate before the callback
        and 0 < trainer.estimated_stepping_batches < math.inf
        and fit_loop.has_counters(trainer)
    )


class LightningClock:
    """The clock of one call of fit.

    It skips before a step. Where Lightning would have logged, validated or ended an epoch, it stops short of the run's
    position for one step, so that Lightning does that work in its usual way.
    """

    def __init__(self, session: Session, trainer: Any) -> None:
        """Begin with the run's epoch. The batch follows before the first step, because Lightning resets that count."""
        clock = session.clock
        self._clock, self._trainer = clock, trainer
        self._session = session
        self._gain = RateGain(session)
        self._batches = 0 if math.isinf(trainer.num_training_batches) else int(trainer.num_training_batches)
        self._begun = False
        self._numbering = Numbering()
        clock.begin(int(trainer.estimated_stepping_batches), trainer.global_step)
        self._add_parts()
        self._strategy = Overrides(trainer.strategy)
        self._strategy.wrap("optimizer_step", self._step)
        self._undo = [
            self._strategy.release,
            fit_loop.precede(trainer, "advance", self._before_batch),
            fit_loop.precede(trainer, "update_lr_schedulers", self._gain.after_step),
        ]
        behind = clock.step - trainer.global_step
        if behind > 0 and clock.step == clock.length:
            fit_loop.set_step(trainer, clock.length)
        elif behind > 0 and self._batches:
            with rates.quietly():
                self._skip(behind - behind % self._per_epoch, periodic=False)

    def _add_parts(self) -> None:
        training, configs = self._session.training, self._trainer.lr_scheduler_configs
        training.begin_loop(can_repeat=True)
        training.add(SCHEDULES, Held(Positions([config.scheduler for config in configs], self._clock.length)))
        for i, config in enumerate(configs):
            if config.reduce_on_plateau:
                training.add(f"scheduler {i}", config.scheduler)
        if scaler := getattr(self._trainer.precision_plugin, "scaler", None):
            training.add("scaler", scaler)

    def _step(self, step: Callable[..., Any], optimizer: Any, closure: Any, *args: Any, **options: Any) -> Any:
        return closure() if self._session.training.repeats else step(optimizer, closure, *args, **options)

    def continue_passes(self, loader: Any) -> bool:
        """Let each epoch go on where the last has ended, and report whether that works.

        Otherwise a peer that skips batches would never read the end of an unshuffled dataset.
        """
        cycle = Cycle()

        def one_epoch(original: Callable[[], Iterator[Any]]) -> Iterator[Any]:
            if not self._trainer.training:
                return original()
            return chain.from_iterable(cycle.take(original) for _ in range(self._batches))

        undo = batches.intercept(loader, one_epoch) if self._batches == length_hint(loader) > 0 else None
        if undo:
            self._undo.append(undo)
        return undo is not None

    def before_step(self, optimizer: Any) -> None:
        """Apply the gain, until Lightning steps the schedulers."""
        self._gain.after_step()
        self._gain.before_step(optimizer)

    def after_step(self) -> bool:
        """Make this step the last one if the run has finished, and report whether it is."""
        left = self._clock.length - int(self._trainer.global_step)
        if self._clock.reading.finished and left > 0:
            validations = [ahead for ahead in range(left) if "validate" in self._work(ahead)]
            if validations and validations[-1] < left - 1:
                self._trainer.should_stop = True  # makes Lightning validate after this step
            self._skip(left, taken=1)
        return self._clock.reading.finished or left <= 0

    def release(self) -> None:
        """Undo the patches, and end the loop."""
        self._gain.after_step()
        for undo in self._undo:
            undo()
        fit_loop.set_step(self._trainer, int(self._trainer.global_step))
        self._clock.end(early=self._trainer.global_step < self._clock.length)

    @property
    def _per_epoch(self) -> int:
        return math.ceil(self._batches / int(self._trainer.accumulate_grad_batches))

    def _before_batch(self) -> None:
        if fit_loop.batches(self._trainer)[0] % self._trainer.accumulate_grad_batches:
            return
        behind = max(0, min(self._clock.step, self._clock.length - 1) - int(self._trainer.global_step))
        follows_script = self._session.shares or self._session.training.repeats
        if self._begun and not follows_script:  # a shared batch depends on the step
            self._skip(self._first_with_work(behind))
        else:
            with rates.quietly():
                self._skip(behind, periodic=False)
        if not self._begun:
            self._session.training.settle()
        self._begun = True

    def _place(self, ahead: int) -> tuple[int, int, int]:
        """Locate a step relative to the next one: the epochs until then, and its first and end batch in that epoch."""
        size = self._trainer.accumulate_grad_batches
        step = math.ceil(fit_loop.batches(self._trainer)[0] / size) + ahead
        if not self._batches:
            return 0, step * size, (step + 1) * size
        epochs, step = divmod(step, self._per_epoch)
        return epochs, step * size, min((step + 1) * size, self._batches)

    def _first_with_work(self, behind: int) -> int:
        """Return how many steps to skip, at most behind, so that each kind of work on the way happens once."""
        latest = {kind: ahead for ahead in range(behind + 1) for kind in self._work(ahead)} if behind else {}
        return min(latest.values(), default=behind)

    def _work(self, ahead: int) -> Iterator[Any]:
        """Name the periodic work that follows a step."""
        trainer = self._trainer
        epochs, first, end = self._place(ahead)
        epoch = trainer.current_epoch + epochs + 1
        if trainer.log_every_n_steps and (int(trainer.global_step) + ahead + 1) % trainer.log_every_n_steps == 0:
            yield "log"
        if end == self._batches:
            intervals = [1, *(getattr(each, "every_n_epochs", 0) for each in trainer.checkpoint_callbacks)]
            yield from (interval for interval in intervals if interval and epoch % interval == 0)
        interval, every, before = trainer.val_check_batch, trainer.check_val_every_n_epoch, 0
        if every is None:  # the interval counts the batches of all epochs
            in_epoch, in_all = fit_loop.batches(trainer)
            before = in_all - in_epoch + epochs * self._batches
        if interval and epoch % (every or 1) == 0 and (before + end) // interval > (before + first) // interval:
            yield "validate"

    def _skip(self, steps: int, taken: int = 0, periodic: bool = True) -> None:
        """Skip steps. taken is 1 if they come before the step that was just taken, instead of before the next one."""
        trainer, step = self._trainer, int(self._trainer.global_step)
        earlier = getattr(trainer.global_step, "skipped", 0) if taken else 0
        if steps:
            self._advance("step", step, step + steps)
            if self._batches:
                done = trainer.current_epoch * self._per_epoch
                done += math.ceil(fit_loop.batches(trainer)[0] / trainer.accumulate_grad_batches)
                self._advance("epoch", done // self._per_epoch, (done + steps) // self._per_epoch)
            epochs, first, end = self._place(steps - taken)
            fit_loop.skip(trainer, steps, epochs, end if taken else first, self._batches)
        skipped = steps if periodic else 0
        fit_loop.set_step(trainer, self._numbering.next(step + steps, skipped + earlier, last=bool(taken)))

    def _advance(self, interval: str, before: int, after: int) -> None:
        for config in self._trainer.lr_scheduler_configs:
            if config.interval == interval and not config.reduce_on_plateau:
                for _ in range(after // config.frequency - before // config.frequency):
                    self._trainer.lightning_module.lr_scheduler_step(config.scheduler, None)
