"""The shared steps of a loop that has joined the run. A step ends when the script first uses a gradient."""

from __future__ import annotations

from collections.abc import Callable
from statistics import fmean
from typing import Any

from .._calls import gradients
from .._clock.overhead import overhead
from .._devices.shards import is_sharded
from .._loops.gain import GradientScale
from .._session import verification
from .._summing import fingerprint
from .._summing.audit import Method
from .._summing.batch import MAX_PARTS, Batch, Layout, Piece
from .._summing.instruction import Action
from .._summing.sharing import Sharing
from .._summing.step import SharedStep, Step
from .._summing.turns import Turns
from ..mesh import Mesh
from .course import Course
from .passes import Portion, portion_of, whole

TIMED_STEPS = 2  # the first shared ones keep their batches whole, and so show the time of one machine


class Steps:
    """Call portion for each batch, before_backward for each backward pass, and then sum. turn ends the step."""

    def __init__(
        self, mesh: Mesh, engine: Any, optimizers: Callable[[], list[Any]], rows: int, least: int, is_sum: bool
    ) -> None:
        """A batch usually has rows rows, and a portion needs least. is_sum says that the loss is no mean."""
        self.mesh = mesh
        self._least = least
        self._is_sum = is_sum
        self._layout = Layout(1, min(rows, MAX_PARTS), splits=True, repeats=False)
        mesh.session.clock.begin_without_total()
        self.sharing = Sharing(mesh, None, optimizers)
        self.sharing.has_loader = True
        self.sharing.method = Method.KEEPS
        self.sharing.open(engine=engine)
        self._parameters = self.sharing.replica.parameters
        self.ids = set(map(id, self._parameters))
        self.classes = set(map(type, self._parameters))
        self._scales_losses = engine is not None or any(map(is_sharded, self._parameters))  # see before_backward
        self._modes = self._current_modes()  # in the last backward pass
        self.reuses_batches = False  # a batch has several sums, as in a GAN
        self._scale = GradientScale()
        self._deferred = 1.0  # see _weigh
        self._course = Course(optimizers)
        self._turns = Turns(mesh, self.sharing)
        self._timed_steps = 0 if verification.is_wanted() else TIMED_STEPS
        self._step: Step | None = None
        self._piece = Piece(0, range(0), 1)  # of that step; it has no parts if the step does not need this peer
        self._shares: list[float] = []  # of the batches of its backward passes
        self._losses: list[Any] = []
        self._earlier: list[Any] = []  # the gradients before the first of those
        self._is_timed = False  # the step has begun before its first forward pass
        self._is_partial = False  # the step has no sum, and yet a batch with only this peer's rows
        self.is_summed = False
        self.has_had_gradients = engine is not None  # a backward pass has reached the parameters
        self.lacks_rows = False  # the last sum did not cover its batches

    def is_in_training_mode(self) -> bool:
        """Report whether the model's modes are those of the last backward pass."""
        return self._modes == self._current_modes()

    def _current_modes(self) -> list[bool]:
        watch: Any = self.mesh.session.watch
        return [watch.module.training, *(part.training for part in watch.module.children())]

    def begin(self) -> None:
        """Prepare for the forward pass of a batch. The first of a step asks for a task."""
        self.turn()
        if self._step is not None:
            self._step.resume_work()
            return
        # The script may still read its gradients, so a shared step must leave them alone.
        earlier = [] if self.sharing.stays_alone else gradients.take(self._parameters)
        self._step = step = self.sharing.begin(Batch(self._layout, self._turns.steps, 0, 1))
        gradients.add(self._parameters, earlier)
        (piece,) = step.task
        step.begin_work(piece)
        self._is_timed = True
        is_needed = not isinstance(step, SharedStep) or step.answer.action is Action.TRAIN
        self._piece = piece if is_needed else piece._replace(parts=range(0))

    def portion(self, size: int, is_ahead: bool) -> Portion:
        """Return this peer's rows of a batch, which may be for a later step."""
        self.begin()
        self._course.count_batch()
        step = self._step
        if (
            not isinstance(step, SharedStep)
            or self._turns.steps < self._timed_steps
            or is_ahead
            and step.answer.closing
        ):
            return whole(size)
        if step.is_audited:
            return whole(size)
        parts = range(0) if is_ahead and step.answer.spare else self._piece.parts  # a later sum would count them twice
        return portion_of(size, range(parts[0], parts[-1] + 1) if parts else range(0), self._piece.of, self._least)

    def note_whole(self, batch: Any, fields: fingerprint.Fields) -> None:
        """Take note of a batch that is not divided. In an audit, the peers compare the first."""
        step = self._step
        if isinstance(step, SharedStep) and step.is_audited and not step.fingerprint:
            with overhead:
                step.fingerprint = fingerprint.of([batch], fields)

    def discard_time(self) -> None:
        """Keep the time of the current step from the agent, because it does not show this peer's speed."""
        self._is_timed = False

    def before_backward(self, portion: Portion, roots: Any, is_loss: bool) -> None:
        """Weigh the gradients of a backward pass from one tensor or several. is_loss says that it is the script's loss.

        Hooks on the parameters leave the gradients of the inputs as they are. FSDP2 and DeepSpeed would bypass them.
        """
        self.turn()
        if self._step is None:
            self.begin()
            self._is_timed = False
        self._modes = self._current_modes()
        if isinstance(self._step, SharedStep):
            if not self._shares:
                self._earlier = gradients.take(self._parameters)
            self._step.has_all_rows = portion.is_common and (self._step.has_all_rows or not self._shares)
            share = self._piece.share if portion.is_common else portion.share
        else:  # the batch was divided while it was read ahead
            self._is_partial |= portion.is_divided
            self.sharing.replica.counts.missed += portion.of - len(portion.rows)
            share = 1.0
        factor = share / portion.size if self._is_sum else share
        self._weigh(roots, factor)
        self._shares.append(share)
        if is_loss:
            self._losses.append(roots.detach().float().reshape(()) * factor)

    def _weigh(self, roots: Any, factor: float) -> None:
        """The passes of a step usually have one factor. The vector then applies it, and no parameter needs a hook."""
        if not self._piece.parts:  # the step discards these gradients
            return
        if not self._shares:
            self._deferred = 1.0
            is_local = self.mesh.ranks == 1 and not self._scales_losses  # no collective precedes the vector
            if isinstance(self._step, SharedStep) and factor and is_local:
                self._deferred = factor
                self._step.defer(factor)
        scaled = self._parameters
        if self._scales_losses:
            scaled = list(roots) if isinstance(roots, (list, tuple)) else [roots]
        if factor == self._deferred:
            self._scale.release()
        else:
            self._scale.scale([tensor for tensor in scaled if tensor.requires_grad], factor / self._deferred)

    @property
    def awaits_sum(self) -> bool:
        """Whether a backward pass has left gradients of this peer's own."""
        return bool(self._shares)

    @property
    def is_replaced(self) -> bool:
        """Whether the step has no sum, because this peer has fallen behind and takes the state of another."""
        return isinstance(self._step, SharedStep) and self._step.loads

    def after_backward(self) -> None:
        """Stop timing the task. An evaluation may come before its next batch."""
        if self._step is not None:
            self._step.end_work()

    def sum(self, ends_pass: bool) -> None:
        """Replace this peer's gradients by those of all, if there was a backward pass."""
        step, shares = self._step, self._shares
        if step is None or not shares:
            return
        self._shares = []
        self._scale.release()
        self.has_had_gradients = self.has_had_gradients or any(p.grad is not None for p in self._parameters)
        losses, self._losses = self._losses, []
        loss = sum(losses) / len(losses) if losses else None
        if isinstance(step, SharedStep):
            step.passes = len(shares)
            step.deviate(fmean(shares), self._is_timed)
            if 0 in self._piece.parts:
                step.tally = self._course.figures
            if loss is not None:
                step.record(self._piece._replace(parts=self._piece.parts or range(1)), loss)
        step.finish()
        if isinstance(step, SharedStep):
            self._course.follow(step.tallies)
        if loss is not None and not self.is_replaced:
            self.mesh.log(loss=sum(step.losses) if isinstance(step, SharedStep) else loss)
        self.lacks_rows = step.lacks_parts if isinstance(step, SharedStep) else self._is_partial
        self._is_partial = False
        gradients.add(self._parameters, self._earlier)
        self._earlier = []
        self.is_summed = True
        if self.reuses_batches and not ends_pass:  # the batch's next forward pass needs noise of its own
            self.mesh.session.generators.seed(f"{self.mesh.peer} {self.mesh.rank} {self._turns.steps}")

    def end_pass(self) -> None:
        """Give all peers the same random numbers, with which the script may shuffle its data."""
        if self._step is None:  # the script may go on to change its model
            self._turns.report()
        if self.reuses_batches:  # or else the last sum has done so
            self.mesh.session.generators.seed(f"{self.mesh.seed} {self._turns.steps}")

    def turn(self) -> None:
        """End a step that is complete. By now all optimizers have used its gradient."""
        if not self.is_summed:
            return
        is_shared = isinstance(self._step, SharedStep)
        self.is_summed = False
        self._step = None
        self._turns.end_step(is_shared)

    def end(self) -> None:
        """Give the agent a turn for all complete steps."""
        self.turn()
        self._turns.end_loop()
