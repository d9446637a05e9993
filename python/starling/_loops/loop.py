"""Chooses the iterations of a plain loop that follows the run's clock."""

from __future__ import annotations

import logging
import math
import sys
import weakref
from collections import deque
from typing import Any

from .._checks.watch import ModuleWatch
from .._clock import rates
from .._clock.limits import Limit
from .._hooks import heap
from .._restore.parts import Held
from .._session.training import SCHEDULES
from ..mesh import Mesh
from . import counting, gain
from .schedules import Schedules

log = logging.getLogger("starling")

MAX_UNSEEN = 24  # steps; a gradient scaler skips up to 16 in a row as it lowers its initial scale

_bases: Any = weakref.WeakKeyDictionary()  # the count of each scheduler at the end of the last loop


class Loop:
    """The iterations 0 to length - 1 of a script. Call upcoming, enter and leave for each, and close at the end.

    The loop learns how many iterations an optimizer step takes, and skips only multiples of that.
    """

    def __init__(self, mesh: Mesh, length: int, epoch: int = 0, skip: bool | None = None) -> None:
        """Begin at the run's position. epoch is the number of iterations in one, if the loop is over epochs.

        skip says whether the script tolerates skipped iterations. With None, the loop finds that out.
        """
        self._mesh, self._clock, self._length, self._epoch = mesh, mesh.session.clock, length, epoch
        self._training = mesh.session.training
        if mesh.session.loop is not None:
            mesh.session.loop.close()
        optimizers, schedulers = _find(mesh)
        self._rates = gain.RateGain(mesh.session) if rates.adjustable(optimizers) else None
        self._found = optimizers
        self._watch(optimizers)
        self.gradients = gain.GradientScale()
        self.nested: dict[int, Any] = {}  # the inner loops of starling.accumulate, by the id of their loader
        self.flat: Any = None  # the inner loop of starling.epochs, if it accumulates
        self._snapshot: gain.Snapshot | None = None
        self.stride = 0  # the greatest common divisor of the iterations between optimizer steps; 0 until it is known
        self._since = 0  # iterations since the last optimizer step, including the current one
        self._steps, self.stepped = 0, False  # in the loop, and in the current iteration
        self._entered = False  # an iteration has begun
        self._unseen = 0  # consecutive steps in which no optimizer's step method ran
        self.bypassed = False  # the script trains outside the iterations, so the loop was closed
        self.passes: Any = None  # the inner loop of starling.epochs
        self.limit: Limit | None = None  # on the gain
        self._examines = skip is None
        self._count = counting.Count("it passes skip=False", per_step=True) if skip is False else None
        self._stepping: deque[set[int]] = deque([set()], maxlen=4)  # the optimizers of the last iterations with a step
        mesh.session.loop = self
        self._clock.begin(length)
        self._training.begin_loop(can_repeat=self._rates is not None)
        if not self._clock.nothing_left() and self._clock.origin:
            mesh.push(steps=0)  # attaches again if an earlier loop has finished the run
            mesh.pull()
        self.position = self._clock.step  # the lowest number that the next iteration can have
        self.schedules = Schedules(schedulers, _bases, length, epoch)
        self.schedules.begin(self.position)
        self._held = Held(self.schedules)
        self._training.add(SCHEDULES, self._held)
        self._training.settle()

    @property
    def optimizers(self) -> list[Any]:
        """The model's optimizers, including any that the script has registered since the loop began."""
        return [*self._found, *self._mesh.session.parts("param_groups")]

    @property
    def sets_rates(self) -> bool:
        """Whether the loop can multiply the learning rates."""
        return self._rates is not None

    def upcoming(self) -> int | None:
        """Return the number of the next iteration, or None at the end."""
        if self.position >= self._length or self._mesh.session.stopped or self._mesh.session.loop is not self:
            return None
        if self._training.has_left:
            return None
        if self._clock.reading.finished:
            return self._length - 1
        if self._training.repeats and self._held.is_waiting:  # the schedules need no pace to get there
            return max(self.position, self._clock.step)
        # A loop over steps skips just before an optimizer step, where scripts tend to do their periodic work. A loop
        # over epochs skips just after one, so that an epoch ends with a whole step.
        phase = 0 if self._epoch else self.stride - 1
        if self._clock.takes_all or not self.stride or not self.schedules.measured or self._since != phase:
            return self.position
        behind = min(self._clock.step + phase, self._length - 1) - self.position
        return self.position + max(0, behind) // self.stride * self.stride

    def enter(self, number: int) -> int:
        """Begin the iteration that upcoming has returned, and return how many were skipped."""
        if self._examines and not self._steps and not self._since:
            self._count = counting.find(self._epoch > 0, self.flat.summed if self.flat else ())
        skipped, self.position = number - self.position, number + 1
        self.schedules.skip(skipped)
        self.schedules.enter()
        self._since, self._entered = self._since + 1, True
        self._watch(self._mesh.session.parts("param_groups"))  # the script may have replaced one
        if self._clock.reading.finished:
            self._snapshot = gain.Snapshot(self._mesh, parameters=self._rates is None, statistics=True)
        else:
            self._copy_parameters()
        return skipped

    def leave(self) -> None:
        """End an iteration."""
        self.after_step(None)
        self.schedules.leave()
        if self._clock.reading.finished:
            self._scale()
        if self.stepped:
            if self._steps:  # the first step may have had only a part of its iterations
                self.stride = math.gcd(self.stride, self._since)
            self._check_alternation()
            self.schedules.stepped(self._since, self.position)
            self._steps, self._since, self.stepped = self._steps + 1, 0, False

    def withdraw(self) -> bool:
        """Take back the current iteration unless it had an optimizer step, and report whether it was taken back."""
        if self.stepped:
            return False
        self.leave()
        self.position, self._since = self.position - 1, self._since - 1
        return True

    def close(self) -> None:
        """End the loop."""
        if self._mesh.session.loop is self:
            self.after_step(None)
            self.gradients.release()
            for inner in reversed([self.flat] if self.flat else list(self.nested.values())):
                inner.close()
            if self._clock.reading.finished:
                self._scale()
            self.schedules.end()
            if self.stride and self._since > MAX_UNSEEN * self.stride:
                log.warning(
                    "this loop took no training step in its last %d iterations: check whether it hides an exception",
                    self._since,
                )
            self._clock.end(early=self.position < self._length)
            self._mesh.session.loop = None

    # The mesh and the optimizers call these.

    def before_step(self, optimizer: Any) -> bool:
        """Report whether an optimizer may step, and raise its rates if so."""
        if self._clock.reading.finished or self._training.repeats:
            self._scale()
            return False
        if sharing := self._mesh.session.sharing:
            sharing.before_optimizer()
        self._unseen = 0
        self._stepping[-1].add(id(optimizer))
        if self._rates and self._mesh.active:
            self._rates.before_step(optimizer)
        return True

    def after_step(self, optimizer: Any) -> None:
        """Restore the rates."""
        if self._rates:
            self._rates.after_step(optimizer)

    def before_turn(self, steps: int) -> None:
        """Complete a step. The total counts iterations, so a second step in one iteration must not move the clock."""
        self._scale()
        self.gradients.release()
        if steps and self._training.repeats:
            self._training.repeat(self._clock.origin + self.position)
            self._training.settle()
        self._unseen += steps
        if self._unseen > MAX_UNSEEN:  # as when a CUDA graph is replayed: the gain must then scale the change itself
            self._rates = None
        if steps and not self._entered:
            log.warning("this loop will not finish sooner: give starling.epochs the loader that it reads")
            self.bypassed = True
            self.close()
        elif steps:
            self._clock.end_step(stride=0 if self.stepped else max(1, self._since))
            self.stepped = True
            self._keep_count()
            self._clock.limit(self.limit)

    def after_turn(self) -> None:
        """Prepare for another step in the same iteration."""
        self._snapshot = None
        self._training.settle()
        if not self._clock.reading.finished:
            self._copy_parameters()

    def _keep_count(self) -> None:
        """Take all steps if the script needs them. A lone peer does so anyway, and so do peers that share batches."""
        clock, count = self._clock, self._count
        if count is None:
            return
        clock.limit(Limit(1, f"the loop takes all its steps, because {count.why}"))
        divisible = count.per_step or self.flat is None or not self.flat.accumulates
        has_company = len(self._mesh.data.shards) < self._mesh.data.of
        if has_company and not (divisible and self._mesh.session.shares):
            clock.take_all_steps()

    def _check_alternation(self) -> None:
        """A test of the step number also holds for skipped ones, so an optimizer behind it would step too often."""
        if self._examines and len(self._stepping) == self._stepping.maxlen:
            first, second, exception, last = self._stepping
            if first == second == last and exception - last:
                advice = "for more speed, choose those by a counter of your own, and pass skip=True"
                self.limit = Limit(1, f"an optimizer steps only in some iterations; {advice}")
        self._stepping.append(set())

    def _copy_parameters(self) -> None:
        if self._rates is None and self._snapshot is None and self._clock.reading.gain != 1:
            self._snapshot = gain.Snapshot(self._mesh, parameters=True, statistics=False)

    def _scale(self) -> None:
        snapshot, self._snapshot = self._snapshot, None
        if snapshot is None:
            return
        if self._clock.reading.finished:
            snapshot.scale(0)
            self._mesh.session.watch.mark()
        else:
            snapshot.scale(self._clock.reading.gain)

    def _watch(self, optimizers: list[Any]) -> None:
        for optimizer in optimizers if self._rates else ():
            gain.watch(optimizer)


def running() -> Loop | None:
    """Return the loop that follows the clock of the current mesh, if there is one."""
    loop = Mesh.current.session.loop if Mesh.current else None
    return loop if isinstance(loop, Loop) else None


def _find(mesh: Mesh) -> tuple[list[Any], list[Any]]:
    """Return the model's optimizers, and those of their schedulers that count steps and are not part of another."""
    watch = mesh.session.watch
    if not isinstance(watch, ModuleWatch):
        return [], []
    optim, parameters = sys.modules["torch"].optim, set(map(id, watch.parts()))
    scheduler = getattr(optim.lr_scheduler, "LRScheduler", None) or optim.lr_scheduler._LRScheduler
    found = heap.training_objects(optim.Optimizer, scheduler)
    optimizers = mesh.session.parts("param_groups")
    for each in found:
        if any(id(p) in parameters for group in getattr(each, "param_groups", ()) for p in group["params"]):
            optimizers.append(each)
    groups = {id(group) for optimizer in optimizers for group in optimizer.param_groups}
    schedulers = [
        each
        for each in found
        if isinstance(each, scheduler)
        and not rates.follows_loss(each)
        and any(id(group) in groups for group in getattr(getattr(each, "optimizer", None), "param_groups", ()))
    ]
    inner = {id(part) for each in schedulers for part in getattr(each, "_schedulers", ())}
    return optimizers, [each for each in schedulers if id(each) not in inner]
