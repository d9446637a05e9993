"""What this peer trains in one step."""

from __future__ import annotations

import math
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from statistics import fmean
from typing import Any

import torch

from .._checks.watch import local
from .._clock import slowdown
from .._clock.overhead import overhead
from .._devices.host import fetch
from .._devices.transfers import clone_all, copy_all, wait_for
from .._layers.window import window
from .._session import verification
from .._session.session import Session
from . import comparison, fingerprint, ranks, sketch
from .audit import Auditor, Method
from .batch import Batch, Piece, pieces_of, task_of
from .holders import Holders
from .instruction import WHOLE, Action, Instruction, Overflow, Scope
from .replica import Replica
from .scales import LossScale
from .upload import Upload

ROUNDING = 1e-5  # of a sum of shares in float32


class Step:
    """A step in which this peer trains a whole batch.

    A loop trains the pieces of task, each between begin_work and end_work, and calls submit. It repeats that while
    there is a task. The parameters then have the gradient of the batch.
    """

    def __init__(self, batch: Batch, common: bool, offered: bool = True) -> None:
        self.batch = batch
        self.common = common  # the batch is the script's own, and not one in this peer's order
        self.offered = offered
        self.worked = 0  # nanoseconds of the tasks for a sum
        self.is_recorded = False  # in the training state
        self.has_exchanged = False  # the state, after the optimizer's step
        self.task = pieces_of(batch, 0, batch.layout.parts)

    def begin_work(self, *pieces: Piece) -> None:
        """Prepare for the forward pass of a piece, or of several that the ranks of a group train at once."""

    def end_work(self) -> None:
        """Note that its backward pass is over."""

    def resume_work(self) -> None:
        """Prepare for a further forward pass of the same piece, in a loop that accumulates it over several batches."""

    def submit(self, repeats: bool) -> None:
        """End the task, and wait for the next one or for the sum. There is no further task unless repeats is set."""
        self.task = []

    def finish(self) -> None:
        """Submit the last task, if that is still due."""
        if self.task:
            self.submit(repeats=False)


class RepeatedStep(Step):
    """A step that the training state has been through. The loop only needs its iteration, and discards the gradient."""

    def __init__(self, batch: Batch) -> None:
        super().__init__(batch, common=True, offered=False)
        self.is_recorded = True
        if batch.layout.repeats:  # other loops may count on all their micro-batches
            self.task = self.task[:1]


class SharedStep(Step):
    """A step whose gradient is a sum over peers."""

    def __init__(
        self,
        batch: Batch,
        session: Session,
        replica: Replica,
        upload: Upload,
        averaged: Holders | None,
    ) -> None:
        """With averaged, each rank of a group trains every piece, with samples of its own."""
        super().__init__(batch, common=True)
        self._session = session
        self._channel = upload.channel
        self._replica = replica
        self._upload = upload
        self._vector = upload.vector
        self._averaged = averaged
        self._parameters = averaged.parameters if averaged else self._vector.parameters  # that a task differentiates
        self._earlier = [p.grad for p in self._parameters]  # they count once, with the batch's first part
        self._buffers = clone_all(replica.buffers())
        self._began: int | None = None  # times are those of Overhead.script_time
        self._work = 0  # of the current task
        self._lone = 0  # see count
        self._reading = 0  # of absent layers, during that work
        self._read_before = 0
        self._share: float | None = None
        self._noise = comparison.Noise(session.generators)
        self._frozen: list[Any] = []  # samples of the frozen parameters before the current piece
        self._frozen_pairs: list[tuple[Any, Any]] = []  # such samples before and after each piece
        self.changes_frozen = False  # a piece has done so, and the other peers will not learn of it
        self.has_all_rows = False  # the task's gradient is its share of that of the whole batch
        self.lacks_parts = False  # the sum does not cover the batch
        self.answer = WHOLE  # the agent's last instruction
        self.has_had_task = False  # or else the loop may train another peer's rows, and discard the result
        self.losses = [0.0] * batch.length  # of the micro-batches, once the sum is there
        self.tally: Callable[[], list[float]] = list  # returns further figures of the task that has ended
        self.tallies: list[float] = []  # their sums, if there is a sum
        self.fingerprint: list[float] = []  # of the batch, for a comparison with the other peers
        self.is_timed = True  # the time of its task shows this peer's speed
        self.passes = 0  # the batches that a loop with --loss has accumulated
        self.division = 0  # a hash of the calls that the gradient has divided
        self.completion: Callable[[], None] | None = None  # replaces finish in a loop that divides calls
        self.gradient: Any = None  # a sample of the batch's, in a verification
        self._has_sampled_all = False  # in an audit, so that the peers' gradients have all rows
        self._has_overflowed = False  # a task, if the agent finds it faulty

    @property
    def loads(self) -> bool:
        """Whether the agent has told this peer to take the state of another in place of the step."""
        return self.answer.action is Action.LOAD

    @property
    def is_audited(self) -> bool:
        """Whether the agent awaits a sample."""
        return self._auditor is not None and self._auditor.observer is not None

    @property
    def loss_scale(self) -> float:
        """The factor that the script puts on its loss."""
        return self._scale.value

    def begin(self, answer: Instruction, seed: str, scale: LossScale, auditor: Auditor | None) -> None:
        """Carry out the first instruction. seed is the same at all peers."""
        self._seed = seed
        self._scale = scale
        self._auditor = auditor
        if answer.action is not Action.TRAIN:
            self._begin_task([])
        self._follow(answer, must_train=self.batch.layout.eager or self.batch.layout.calls)

    def seed(self, piece: Piece) -> None:
        """Give the generators states that depend only on a piece, and not on the peer that trains it."""
        rank = self._session.mesh.rank if self._averaged else 0
        place = piece.number * piece.of if self.is_audited else self._place(piece)  # all peers then have all its rows
        self._noise.end()
        self._session.generators.seed(f"{self._seed} {place + rank * piece.of}")
        self._noise.begin()
        self._observe()

    def _observe(self) -> None:
        if self._auditor and self._auditor.observer:
            self._auditor.observer.resume()

    def audit(self, runs: Mapping[str, Callable[[], Any]], inputs: Any, owners: list[Any]) -> None:
        """Give the agent the sample of the first run whose gradient is not zero, before the task.

        Each run trains the piece of the inputs that its key names, and returns its loss.
        owners is as for Auditor.repeat.
        """
        auditor, measures = self._auditor, self.answer.audit is Scope.ALL
        sample: dict[str, Any] = {}
        assert auditor is not None and auditor.observer is not None

        def seeded(run: Callable[[], Any]) -> Any:
            self.seed(Piece(0, range(1), 1))
            return run()

        with overhead:
            of_inputs = fingerprint.exact(inputs)
            for piece, run in runs.items():
                auditor.observer.inputs = None if of_inputs is None else zlib.crc32(piece.encode(), of_inputs)
                sample = auditor.repeat(partial(seeded, run), owners, 1 / self._scale.value, measures)
                if not sample or any(sample["sketch"]):
                    break
            copy_all(self._replica.buffers(), self._buffers)
            self._tell_sample(auditor, sample)

    def _tell_sample(self, auditor: Auditor, sample: dict[str, Any]) -> None:
        """The leader may hold the vote before this peer submits, so the sample has the fingerprint too."""
        auditor.release()
        self._channel.tell("sample", sample={**sample, "data": self.fingerprint})

    def begin_work(self, *pieces: Piece) -> None:
        with overhead:
            self.seed(pieces[0])
            is_last = self._left == len(pieces)
            self.accept(*pieces)
            if is_last:
                self._upload.overlap()
            self._frozen = self._replica.sample_frozen(self.batch.number)
            if self._averaged:
                self._averaged.begin()
        self._begin_timing()

    def accept(self, *pieces: Piece) -> None:
        """Count some pieces as trained by the coming backward passes. This is a part of begin_work."""
        if self._left:  # or else the loop only needs something to do, and the result is discarded
            self._left -= len(pieces)
            self._parts += sum(len(piece.parts) for piece in pieces)

    @contextmanager
    def sending_early(self) -> Iterator[None]:
        """Send gradients as the backward pass in this context completes them, for a loop without begin_work."""
        if self._parts:
            self._upload.overlap()
        try:
            yield
        finally:
            self._upload.pause()
            self._upload.release()

    def resume_work(self) -> None:
        self._noise.begin()
        self._observe()
        self._begin_timing()

    def end_work(self) -> None:
        if self._began is None:
            return
        with overhead:
            if not self._left:  # the copy of the gradients would wait too
                with overhead.except_for():
                    wait_for(local(self._replica.parameters[0]))
                self._upload.pause()
            self._add_work(overhead.script_time() - self._began)
            self._reading += window.reading - self._read_before
            self._began = None
            self._noise.end()
            if self._auditor and self._auditor.observer:
                self._auditor.observer.pause()
            self._frozen_pairs += zip(self._frozen, self._replica.sample_frozen(self.batch.number))

    @contextmanager
    def loading(self) -> Iterator[None]:
        """Count the time of reading a piece as work. One machine would need it for every piece."""
        began = overhead.script_time()
        yield
        if not self.batch.layout.calls:  # or else every peer reads all
            self._add_work(overhead.script_time() - began)

    def count(self, work: int, lone: int) -> None:
        """Count a pass that has run as overhead, and the time that one machine would have needed in its place."""
        self._work += work
        self._lone += lone

    def defer(self, factor: float) -> None:
        """Multiply the task's gradients by a factor as they leave, which saves a pass over them."""
        self._vector.weight = factor

    def record(self, piece: Piece, loss: Any) -> None:
        """Add the loss of a piece to those that the peers sum."""
        if self._parts:
            self._losses.append((self._place(piece), loss.detach()))

    def record_scaled(self, piece: Piece, loss: Any) -> None:
        """Do the same for a loss that has the loss scale."""
        self.record(piece, loss / self._scale.value)

    def restart(self) -> None:
        """Discard the work on the task, which the loop is about to train again."""
        with overhead:
            self._upload.withdraw()
            self.tally()
            copy_all(self._replica.buffers(), self._buffers)
            self._begin_task(self.task)

    def substitute(self, piece: Piece, trained: Piece, all_do: bool) -> None:
        """Note what the loop trains for a piece. Other rows fit only the portions of peers that substitute too.

        Unless all are known to, the other peers try the task. It counts if none can do as it was asked.
        """
        self._deviates |= len(trained.parts) != len(piece.parts) and not all_do
        self._surplus += len(trained.parts) - len(piece.parts)

    def deviate(self, share: float, is_timed: bool) -> None:
        """Note the share of the batch that the task has trained, if the loop cannot follow the parts exactly.

        is_timed says that begin_work has preceded the forward pass.
        """
        self._share = share
        self._pace = self._parts / self.batch.layout.parts / share if share and is_timed else 0

    def submit(self, repeats: bool) -> None:
        self.end_work()
        with overhead:
            if self.answer.action is Action.TRAIN:
                self._follow(self._send(repeats))
            else:  # the loop has only needed something to do
                copy_all(self._replica.buffers(), self._buffers)
                self._follow(self.answer)

    def finish(self) -> None:
        (self.completion or super().finish)()

    def _begin_timing(self) -> None:
        self._began = overhead.script_time()
        self._read_before = window.reading

    def _add_work(self, nanoseconds: int) -> None:
        self._work += nanoseconds
        self.worked += nanoseconds

    def _place(self, piece: Piece) -> int:
        return piece.number * piece.of + piece.parts[0]

    def _follow(self, answer: Instruction, must_train: bool = False) -> None:
        answer.obey_stop()
        self.answer = answer
        trains = answer.action is Action.TRAIN
        self.task = []
        if trains:
            self.has_had_task = True
            self._begin_task(task_of(self.batch, answer))
            self._upload.begin(answer.bits)
            if self._auditor and answer.audit:
                self._auditor.begin(self._session.clock.origin + self.batch.number)
        if self.task:
            return
        if trains and self.batch.layout.repeats:  # a short batch lacks that range
            self._follow(self._send(repeats=True), must_train)
        elif must_train:
            self.task = pieces_of(self.batch, 0, self.batch.layout.grain)
        else:
            self._conclude()

    def _begin_task(self, pieces: list[Piece]) -> None:
        self.task = pieces
        self._left = len(pieces)
        self._parts = 0  # of the pieces that have begun
        self._surplus = 0  # these two follow from substitute
        self._deviates = False
        self._share = None  # these two follow from deviate
        self._pace = 1.0  # the time that the task would have taken, as a multiple of the work
        self._work = 0
        self._lone = 0
        self._reading = 0
        self._vector.begin_task(self._scale)
        self._losses: list[tuple[int, Any]] = []
        is_first = any(self._place(piece) == 0 for piece in pieces)
        for p, earlier in zip(self._parameters, self._earlier):
            p.grad = earlier.clone() if is_first and earlier is not None else None

    def _trained(self) -> float:
        """Return the share of the batch in the task's gradient. Peers may cut a short batch into other parts."""
        if self._share is not None and self._parts:
            return self._share
        return (self._parts + self._surplus) / (self.batch.length * self.batch.layout.grain)

    def _send(self, repeats: bool) -> Instruction:
        vector, sections = self._vector, self._vector.sections
        if self._averaged:
            self._average_ranks(self._averaged)
        for p in () if self._parts else vector.parameters:
            p.grad = None
        vector.begin_figures()
        vector.take_buffers(self._replica.buffers(), self._buffers, self._parts)
        self.changes_frozen = not all(torch.equal(*pair) for pair in self._frozen_pairs)
        sections.trained[0] = self._trained()
        losses = self._loss_values()
        for (place, _), loss in zip(self._losses, losses):
            sections.losses[place] = loss
        if self._auditor and self.is_audited:
            self._tell_sample(self._auditor, self._sample_of_task(self._auditor, sum(losses)))
        tallies = self.tally()
        if self._parts:
            sections.tallies.numpy()[: len(tallies)] = tallies
        with verification.exchanging():
            self._upload.finish()
        # Where no peer can repeat the task, an overflow must reach all scalers.
        overflows = not self.batch.layout.repeats and (self._scale.exists or self._replica.has_scaler())
        is_faulty = not self._upload.is_finite and not overflows or self._deviates or self._left > 0
        is_timed = self.is_timed and self._parts == len(self.answer.task) and not self._left and not self._surplus
        work = round(self._work * self._pace * slowdown.factor()) if is_timed else 0
        verification.spend("work", self._work * slowdown.factor() / 1e9)
        fields: dict[str, Any] = {"work": work, "faulty": is_faulty, "overflows": overflows, "whole": self.has_all_rows}
        if self._reading:
            fields["reading"] = self._reading
        if self.passes:
            fields["passes"] = self.passes
        if self.division:
            fields.update(division=self.division, lone=round(self._lone * slowdown.factor()) if is_timed else 0)
        if self.fingerprint and self._auditor:
            fields["batch"] = self.fingerprint
        self._has_overflowed = not self._deviates and not self._left
        with self._session.slowdown.waiting(), verification.exchanging():
            return self._channel.submit(repeats=repeats, **fields)

    def _sample_of_task(self, auditor: Auditor, loss: float) -> dict[str, Any]:
        """Return the sample of a task that has trained the whole batch, and otherwise an empty one."""
        share = self._trained()
        is_whole = self.has_all_rows and share > 0 if auditor.method is Method.KEEPS else share == 1
        if auditor.method is Method.PIECE or not is_whole:
            return {}
        self._has_sampled_all = True
        return auditor.describe_task(self._vector.factor / share, loss / share)

    def _loss_values(self) -> list[float]:
        return [float(loss) for loss in fetch([loss for _, loss in self._losses])]

    def _average_ranks(self, holders: Holders) -> None:
        holders.collect()
        losses = ranks.gather(self._loss_values())
        self._losses = [(place, fmean(each)) for (place, _), *each in zip(self._losses, *losses)]

    def _conclude(self) -> None:
        """Give the parameters their gradients. From here on, all peers draw the same random numbers."""
        self._session.generators.seed(self._seed)
        self._earlier = []
        vector = self._vector
        with verification.exchanging():
            if self.answer.action is Action.APPLY and not self._channel.receive():
                self.answer = WHOLE
        if self.answer.action is Action.APPLY:
            self._take_sum()
        else:
            self._keep_own()
        if verification.compares():
            self.gradient = sketch.gradients(vector.parameters) / self._scale.value
        if all(p.grad is None for p in vector.parameters) and self._replica.has_scaler():  # it insists on a gradient
            for p in vector.parameters:
                p.grad = torch.zeros_like(p) if p.requires_grad else None
        if self._averaged:
            self._averaged.deliver()

    def _take_sum(self) -> None:
        vector, grain = self._vector, self.batch.layout.grain
        vector.complete()
        vector.give_buffers(self._replica.buffers())
        trained, parts = float(vector.sums.trained), self.batch.length * grain
        factor = _to_whole_batch(trained)
        if self.answer.overflow is Overflow.OWN and self._has_overflowed:
            self._scale.lower()
        vector.scale(factor * self._scale.value)
        for p in vector.parameters if self.answer.overflow is Overflow.OTHERS and not self._scale.exists else ():
            p.grad = None
        self.losses = [factor * loss for loss in vector.sums.losses[:parts].view(-1, grain).sum(1).tolist()]
        self.tallies = vector.sums.tallies.tolist()
        missed = 0 if self._has_sampled_all and trained else max(round(parts * (1 - trained)), 0)
        self._replica.counts.missed += missed
        self.lacks_parts = missed > 0

    def _keep_own(self) -> None:
        factor = _to_whole_batch(self._trained())
        self._vector.keep_own(factor)
        self._vector.scale(self._scale.value)
        for (place, _), loss in zip(self._losses, self._loss_values()):
            self.losses[place // self.batch.layout.grain] += factor * loss


def _to_whole_batch(trained: float) -> float:
    """Return the factor on a gradient that has a share of its batch."""
    return 1 / trained if trained > 0 and not math.isclose(trained, 1, rel_tol=ROUNDING) else 1
