"""Moves the step count, the schedule and the periodic work of a Hugging Face Trainer along the run's clock."""

from __future__ import annotations

import logging
import math
from collections.abc import Callable, Sized
from contextlib import suppress
from typing import Any

from transformers import DefaultFlowCallback

from ..._clock import rates
from ..._clock.limits import Limit
from ..._clock.positions import Positions
from ..._clock.units import rows_of
from ..._hooks.trainer import Overrides
from ..._loops.gain import RateGain
from ..._loops.numbers import Numbering
from ..._restore.parts import Held
from ..._session.session import Session
from ..._session.training import SCHEDULES
from .sizes import generates

log = logging.getLogger("starling")

ONLINE = Limit(1, "its trainer learns from the model's own completions, and skipping steps would lower the reward")


def can_follow(args: Any, optimizer: Any) -> bool:
    """Report whether the gain would have an effect. Some optimizers update the model during the backward pass."""
    in_backward = any(word in str(args.optim).lower() for word in ("lomo", "layerwise"))
    return not in_backward and rates.adjustable([optimizer])


class TrainerClock:
    """The clock of one call of train.

    The Trainer reads its data in whole passes, as without a mesh. An epoch of the run may therefore end within a pass.
    """

    def __init__(
        self, session: Session, overrides: Overrides | None, args: Any, state: Any, given: dict[str, Any]
    ) -> None:
        """Begin at the run's position."""
        clock = session.clock
        self._clock, self._overrides, self._args = clock, overrides, args
        self._session = session
        self.gain = RateGain(session)
        self._scheduler = given["lr_scheduler"]
        if type(self._scheduler).__name__ == "DeepSpeedSchedulerWrapper":  # its step does nothing
            self._scheduler = self._scheduler.scheduler
        self._micro_batches = 0  # of an epoch; unknown for a stream
        if isinstance(given["train_dataloader"], Sized):
            with suppress(TypeError):
                self._micro_batches = len(given["train_dataloader"])
        self._per_epoch = math.ceil(self._micro_batches / args.gradient_accumulation_steps)
        self._epoch_due = self._epoch_done = False  # the work at the end of an epoch, after the current step
        self._numbering = Numbering()
        self._held = 0  # steps by which global_step has stopped short of the run, for a checkpoint
        self._shared = False  # the run has had other peers
        clock.begin(state.max_steps, state.global_step)
        session.training.begin_loop(can_repeat=False)
        session.training.add(SCHEDULES, Held(Positions([self._scheduler], state.max_steps)))
        if rates.follows_loss(self._scheduler):
            session.training.add("scheduler", self._scheduler)
        if scaler := getattr(given["optimizer"], "scaler", None):
            session.training.add("scaler", scaler)
        clock.learn_rows(rows_of(given["train_dataloader"]) * args.gradient_accumulation_steps * session.mesh.ranks)
        self.skipped_at_start = max(0, clock.step - state.global_step)
        self._shifted = self.skipped_at_start > 0  # the run's epochs are no longer the Trainer's passes
        if self._shifted:
            with rates.quietly():
                rates.advance(self._scheduler, self.skipped_at_start)
            state.global_step = clock.step
            self._set_epoch(state)
            if overrides:
                overrides.count_from(state.global_step)

    def before_step(self, optimizer: Any) -> None:
        """Give the step the rate of the run's position, with the gain."""
        rates.advance(self._scheduler, self._held)
        self.gain.before_step(optimizer)
        if generates(self._args):
            self._clock.limit(ONLINE)

    def step_engine(self, optimizer: Any, step: Callable[..., Any], *args: Any, **options: Any) -> Any:
        """Wrap the step of DeepSpeed's optimizer, which runs during the last backward pass."""
        self.before_step(optimizer)
        try:
            return step(*args, **options)
        finally:
            self.gain.after_step()

    def after_step(self, state: Any, control: Any, loss: Any, peers: int) -> None:
        """Skip to the run's position, and ask for the work that was due on the way."""
        self._shared |= peers > 1
        seen, state.global_step = state.global_step, int(state.global_step)
        before, ends_pass = state.global_step - 1, float(state.epoch).is_integer()
        stop = self._next_stop(state)
        skipped = stop - state.global_step
        rates.advance(self._scheduler, skipped - self._held)
        self._held = self._clock.step - stop
        if skipped > 0:
            state.global_step += skipped
            self._shifted = True
            if self._overrides and loss is not None:  # the Trainer divides by the difference of global_step
                self._overrides.add_loss(loss.nan_to_num(0, 0, 0) * skipped)
        if self._session.training.settle():
            self.arrive(state, control, ends_pass)
        elif self._shifted:
            self._request_work(state, control, before, seen, ends_pass)

    def arrive(self, state: Any, control: Any, ends_pass: bool = False) -> None:
        """Ask for the work after the step of a state that this peer has not trained. That has all earlier work."""
        self._shifted = True
        self._set_epoch(state)
        control.should_log = control.should_evaluate = control.should_save = False
        DefaultFlowCallback().on_step_end(self._args, state, control)
        self._end_epoch_if(self.ends_epoch(state), ends_pass, state, control)

    @property
    def has_ended_epoch(self) -> bool:
        """Whether the last step has ended an epoch of the run within a pass of the Trainer."""
        return self._epoch_done

    def _request_work(self, state: Any, control: Any, before: int, seen: Any, ends_pass: bool) -> None:
        """Ask for the work of all steps after before. seen is the number that the Trainer has tested itself."""
        self._set_epoch(state)
        last = state.global_step >= state.max_steps

        def passed(interval: int) -> bool:
            return bool(interval and interval > 0 and state.global_step // interval > before // interval)

        args = self._args
        may_evaluate = args.eval_delay <= state.global_step
        for flag, strategy, interval, at_end, allowed in (
            ("should_log", args.logging_strategy, state.logging_steps, False, True),
            ("should_evaluate", args.eval_strategy, state.eval_steps, last, may_evaluate),
            ("should_save", args.save_strategy, state.save_steps, last, True),
        ):
            due = allowed and (at_end or passed(interval))
            # The Trainer's own test also holds for the numbers that the previous step has skipped and dealt with.
            if strategy == "steps" and (due or (interval and seen % interval == 0)):
                setattr(control, flag, due)
        # The script's callbacks test this number too.
        state.global_step = self._numbering.next(state.global_step, state.global_step - before - 1, last=last)
        control.should_training_stop |= last
        self._end_epoch_if(passed(self._per_epoch), ends_pass, state, control)

    def _end_epoch_if(self, is_due: bool, ends_pass: bool, state: Any, control: Any) -> None:
        self._epoch_due = is_due
        self._epoch_done = is_due and not ends_pass and not control.should_training_stop
        if self._epoch_done:
            self._request_epoch_work(state, control, True)

    def _next_stop(self, state: Any) -> int:
        """Return the run's step, or that of a checkpoint on the way, which then has the name that it has alone."""
        step, strategy = self._clock.step, self._args.save_strategy
        interval = state.save_steps if strategy == "steps" else self._per_epoch if strategy == "epoch" else 0
        if not interval or step == self._clock.length or self._session.shares:  # a shared batch depends on the step
            return step
        checkpoint = step - step % int(interval)
        return checkpoint if checkpoint >= state.global_step else step

    def after_pass(self, state: Any, control: Any) -> None:
        """Cancel the Trainer's work after a pass over its data, unless an epoch of the run has ended too."""
        wanted = (self._epoch_due or control.should_training_stop) and not self._epoch_done
        if self._shifted and self._per_epoch and not wanted:
            self._request_epoch_work(state, control, False)

    def ends_epoch(self, state: Any) -> bool:
        """Report whether the Trainer is at the end of an epoch of the run."""
        return bool(self._per_epoch) and int(state.global_step) % self._per_epoch == 0

    def after_training(self, state: Any) -> None:
        """Warn if the Trainer has loaded a checkpoint of this peer over the run's final model."""
        best = state.best_model_checkpoint
        if self._shared and self._args.load_best_model_at_end and best and not best.endswith(f"-{state.global_step}"):
            log.warning(
                "load_best_model_at_end has replaced the run's final model with this peer's %s, so the peers' models "
                "now differ: use the model of one peer, or turn the option off",
                best,
            )

    def _request_epoch_work(self, state: Any, control: Any, wanted: bool) -> None:
        if self._args.logging_strategy == "epoch":
            control.should_log = wanted
        if self._args.eval_strategy == "epoch":
            control.should_evaluate = wanted and self._args.eval_delay <= state.epoch
        if self._args.save_strategy == "epoch":
            control.should_save = wanted

    def _set_epoch(self, state: Any) -> None:
        if self._per_epoch:
            epochs, steps = divmod(state.global_step, self._per_epoch)
            state.epoch = epochs + steps * self._args.gradient_accumulation_steps / self._micro_batches
