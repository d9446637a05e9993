"""One loop's part in sharing batches. The loop calls begin for each step, and the session does the rest."""

from __future__ import annotations

import logging
import zlib
from collections.abc import Callable
from functools import cached_property
from typing import Any

from .._checks.watch import ModuleWatch, local
from .._clock import slowdown
from .._clock.overhead import overhead
from .._devices.processor import processor
from .._devices.transfers import wait_for
from .._session import verification
from .._session.training import ORDER
from ..mesh import Mesh
from . import codes, ranks, sharded, transfer
from .audit import PROCESS, Auditor, Method
from .batch import Batch
from .channel import Channel
from .comparison import Comparison, Unshared
from .holders import Holders, holders_of, is_only_fsdp
from .instruction import Action, Instruction
from .order import Order
from .replica import HalfLoaded, Replica
from .scales import LossScale, watch_scalers
from .standing import Standing, State
from .step import RepeatedStep, SharedStep, Step
from .upload import Upload
from .vector import Vector

log = logging.getLogger("starling")

SEVERAL_GRADIENTS = "it needs a further gradient after it has changed its parameters in a step"
NEEDS_ENGINE = "with DeepSpeed, that needs the Hugging Face Trainer, or --loss for starling run"


def decline(mesh: Mesh, why: str) -> None:
    """Tell the user of an obstacle, if the run would otherwise share batches."""
    if mesh.session.clock.reading.sharing:
        log.warning("this peer does not share its batches: %s", why)


class Sharing:
    """The conversation with the agent about the steps of one loop over one loader, which may be None."""

    def __init__(
        self, mesh: Mesh, loader: Any, optimizers: Callable[[], list[Any]], before: list[Any] | None = None
    ) -> None:
        """before is as for Order."""
        self._mesh = mesh
        self._session = mesh.session
        self.has_loader = loader is not None
        self._optimizers = optimizers
        self.order = Order(mesh, loader, before)
        self.step: Step | None = None  # until its turn
        self.common = False  # the latest step has read the script's batch
        self.offers = mesh.session.clock.reading.sharing
        self.sizes: Callable[[Batch], Any] = lambda _: None  # reads a batch early, and returns the tokens of its rows
        self.describe: Callable[[Batch], tuple[int, list[float]]] = self._describe  # a pass, and its samples
        self.holds: Callable[[], dict[str, Any]] = dict  # the fields of the offer about batches that it has divided
        self.method = Method.WHOLE  # of its audits; it must be set before open
        self.has_trials = False  # they confirm that the rows of its micro-batches can be divided
        self.is_always_common = False  # every step is on the script's own batch, whatever the agent says
        self.auditor: Auditor | None = None  # None if the agent does not audit
        self._holders: list[Any] = []  # see open
        self.averaged: Holders | None = None  # None if the loop divides its tasks among its ranks
        self._comparison: Comparison | None = None
        self._upload: Upload | None = None
        self._standing = Standing()
        self._skipped: dict[str, Any] = {}  # the fields of the last step, if it has had no turn
        self._asked: tuple[int, Step] | None = None  # the script's time when it last asked for a step, and that step

    def open(self, holders: list[Any] | None = None, engine: Any = None) -> None:
        """Prepare to share the loop's batches, unless it has declined. engine is that of DeepSpeed, if the loop has it.

        A loop that divides its tasks among its ranks passes tensors in which all ranks then have the tasks' gradients.
        Otherwise each rank trains every piece, with samples of its own, and the gradients are averaged.
        """
        mesh = self._mesh
        if not self.offers:
            return
        if not mesh.session.clock.reading.sums:
            self.decline("its agent does not sum gradients, so upgrade starling")
        elif holders is None and (why := self._obstacle_of_layout(engine)):
            self.decline(why)
        elif self.replica.keeps_layers:
            self.decline("it trains parameters that stay at this peer")
        elif mesh.ranks > 1 and self.order.ranks_read_alike():
            self.decline("its processes read the same samples")
        if self.offers:
            self._prepare(holders, engine)

    def _obstacle_of_layout(self, engine: Any) -> str:
        watch: Any = self._mesh.session.watch
        kind = sharded.kind_for(watch.parts(), self._optimizers())
        if kind is sharded.MasterReplica and engine is None:
            return NEEDS_ENGINE
        is_divided = kind is sharded.ShardedReplica or hasattr(self._mesh.model, "division")  # as a Combined model is
        if is_divided and not is_only_fsdp(watch.module):
            return "its processes divide the layers, and not the batch"
        return ""

    def _prepare(self, holders: list[Any] | None, engine: Any) -> None:
        mesh, watch = self._mesh, self._mesh.session.watch
        module = watch.module if isinstance(watch, ModuleWatch) else None
        if holders is None:
            self.averaged = holders_of(self.replica.parameters, module, engine)
            holders = self.averaged.tensors
        self._holders = holders
        self._session.training.register()
        self._session.training.add(ORDER, self.order)
        if mesh.ranks > 1:
            self.order.align_ranks()
        if mesh.session.clock.reading.audits and module is not None:
            self.auditor = Auditor(self.method, module, holders, mesh.session.generators)
            watch_scalers()
        if verification.compares() and module is not None:
            self._comparison = Comparison(module, self.replica.tensors)

    @cached_property
    def replica(self) -> Replica:
        """The state that peers have in common."""
        return sharded.kind_for(self._mesh.session.watch.parts(), self._optimizers())(self._mesh, self._optimizers)

    def decline(self, why: str) -> None:
        """Take whole batches from the next step on."""
        if self.offers:
            decline(self._mesh, why)
        self.offers = False

    def begin(self, batch: Batch, whole: bool = False) -> Step:
        """Begin a step. With whole, every peer trains all of the script's batch, with the same random numbers."""
        with overhead:
            self._end_previous()
            if not self._session.clock.reading.position and not self._session.steps:
                self._session.origin.begin_run(has_stepped=self.method is Method.KEEPS)
            step = self._choose(batch, whole)
            if self.common and not step.common:
                self._session.generators.seed(f"{self._seed(batch)} {self._mesh.peer}")
        self._session.sharing = self
        self.step = step
        self.common = step.common
        return step

    @property
    def stays_alone(self) -> bool:
        """Whether the agent has told the script to train the next step by itself too."""
        return self._standing.stays_alone

    def skip_turn(self) -> bool:
        """End a step without the agent's turn, if that allows it. The next turn must then count the step too."""
        step = self.step
        has_sum = isinstance(step, SharedStep) and step.answer.action is Action.APPLY
        is_allowed = self._session.clock.reading.skips_turns and self._mesh.ranks == 1 and not verification.is_wanted()
        if not is_allowed or not (has_sum or self.stays_alone):
            return False
        self._skipped = self.before_turn()
        return True

    def drop_step(self) -> None:
        """Give up a step that the loop has left, so that a turn can report the earlier ones."""
        if self.step is not None:
            self.close()
            self.step = None

    def _end_previous(self) -> None:
        if self.step is not None and not self.step.task:  # a scaler may have skipped the optimizer, and so the turn
            self._record(self.step)
        if isinstance(self.step, SharedStep):
            self._standing.abandon(self.step.answer)
            self._standing.keep_copy(self.step.answer)
        if self._upload:  # the script may have caught an error in the last step
            self._upload.release()
        if self.auditor:
            self.auditor.release()
        if self._comparison:
            self._comparison.begin_step()

    def _choose(self, batch: Batch, whole: bool) -> Step:
        session, clock = self._session, self._session.clock
        is_attached = self._mesh.connection.attached and not session.stopped and not clock.reading.finished
        copy = self._standing.copy_for(clock.origin + batch.number)
        if session.training.repeats:
            session.generators.seed(self._seed(batch))
            return RepeatedStep(batch)
        if not self.offers or not (clock.skips or clock.lacks_total) or clock.unit.run:
            self.close()
            return Step(batch, common=False, offered=False)
        if not is_attached:
            self.close()
            return Step(batch, common=self.common)
        if whole and not copy:
            self._standing.diverge()
            session.generators.seed(self._seed(batch))
            return Step(batch, common=True)
        if self._standing.stays_alone:
            self._standing.step_alone()
            return Step(batch, common=True)
        step = self._offer(batch, copy)
        self._asked = overhead.script_time(), step
        return step

    def _seed(self, batch: Batch) -> str:
        return f"{self.order.key} {self._session.clock.origin + batch.number}"

    def _offer(self, batch: Batch, copy: Instruction | None) -> Step:
        upload = self._upload_for(batch.layout.parts)
        scale = LossScale(self._session if self.auditor else None)
        answer = copy or self._ask(batch, upload.channel, scale, probes=self._standing.state is not State.OWN)
        if answer.action is Action.DESCRIBE:
            self._standing.follow(answer)
            answer = self._ask(batch, upload.channel, scale, probes=True)
        answer.obey_stop()
        self._standing.follow(answer)
        if answer.own_data and self._session.coverage is not None:
            self._session.coverage.separate()
        if answer.action is Action.ALONE and verification.compares():
            unshared = Unshared("", upload.vector)
            upload, answer = Upload(unshared), unshared.task()
        elif self._standing.state is State.OWN:
            return Step(batch, common=answer.action is Action.ALONE or self.is_always_common)
        step = SharedStep(batch, self._session, self.replica, upload, self.averaged)
        step.begin(answer, self._seed(batch), scale, None if verification.is_wanted() else self.auditor)
        return step

    def _upload_for(self, parts: int) -> Upload:
        if self._upload is None or self._upload.vector.parts != parts:
            if self._upload is not None:
                self._upload.channel.close()
            is_group = self._mesh.ranks > 1
            vector = Vector(self._holders, self.replica.buffers(), parts)
            channel = (ranks.Relay if is_group else Channel)(self._session.address, vector)
            self._upload = Upload(channel, may_overlap=not is_group)
        return self._upload

    def _ask(self, batch: Batch, channel: Channel, scale: LossScale, probes: bool) -> Instruction:
        """Without a probe, the answer is no sum, and nothing waits for a device."""
        clock, vector = self._session.clock, channel.vector
        course = {"total": clock.origin + clock.length, "no_gain": not clock.allows_gain}
        min_bits = codes.EXACT if verification.compares() else self.replica.min_bits()
        coding = {"size": vector.size, "coded": vector.gradients.size, "min_bits": min_bits}
        place = {"processor": processor() if vector.is_on_host else 0}
        fields: dict[str, Any] = {
            "offer": {**batch.layout._asdict(), **course, **coding, **place, **self.holds()},
            "step": clock.origin + batch.number,
            "clock": clock.origin + min(max(clock.step, batch.settled), clock.length),
            "depth": self.replica.counts.depth,
            "moments": self.replica.has_moments(),
            "copies": overhead.take_copies(),
        }
        if self.auditor:
            method = Method.PIECE if verification.is_wanted() else self.method  # it must see divided batches
            declares = batch.layout.splits and not self.has_trials
            fields["offer"].update(audits=method.value, process=PROCESS, scales=scale.exists, declares=declares)
            fields["record"] = self.replica.counts.record()
        if probes:
            with overhead.except_for():  # one machine reads the batch too, and runs the optimizer's kernels
                this_pass, data = self.describe(batch)
                fields["sizes"] = self.sizes(batch)
                wait_for(local(self.replica.parameters[0]))
            fields["probe"] = {**self.replica.probe(), "data": data, "pass": this_pass}
        fields["own"] = self._own_time(batch)
        if probes and self._standing.state is State.OWN:
            fields["origin"] = self.replica.checksum() << 32 | self.order.key | 1
        with self._session.slowdown.waiting(), verification.exchanging():
            return channel.begin(**fields)

    def _own_time(self, batch: Batch) -> int:
        """Return what the script has needed for a step since the last question, besides its tasks. 0 is unknown."""
        if self._asked is None:
            return 0
        began, step = self._asked
        took = (overhead.script_time() - began - step.worked) / max(batch.number - step.batch.number, 1)
        return max(round(took * slowdown.factor()), 1)

    def _describe(self, batch: Batch) -> tuple[int, list[float]]:
        this_pass = zlib.crc32(f"{self.order.key} {self._session.clock.origin} {batch.epoch}".encode())
        return this_pass, self.order.describe(batch.epoch).numbers

    def exchange_state(self) -> None:
        """Give or take the state after a step. The ranks of a group must call this together, before their turn."""
        self.before_optimizer()
        step = self.step
        if step is not None:
            self._record(step)
        if step is None or step.has_exchanged or not step.offered:
            return
        step.has_exchanged = True
        self.replica.counts.depth += 1
        if isinstance(step, SharedStep):
            if self._comparison and step.gradient is not None:
                self._comparison.end_step(step.batch.number, step.gradient, self._holders[::-1])
            if any(ranks.gather(step.changes_frozen)):
                self.decline("its micro-batches change frozen parameters; update a teacher after the optimizer's step")
            self._standing.complete(step.answer)
            self._pass_state(step.answer)
            if step.loads and self._standing.state is State.COMMON:
                self._session.training.take(step.answer.head.step, self._position_after(step))

    def _record(self, step: Step) -> None:
        """Add a step to the history of the training state, once. A state that replaces the step has its own."""
        if step.is_recorded:
            return
        step.is_recorded = True
        training = self._session.training
        if not step.common or isinstance(step, SharedStep) and not step.answer.has_head:
            training.diverge()
        elif not isinstance(step, SharedStep):
            training.advance(self._position_after(step))
        elif not step.loads:
            training.advance(self._position_after(step))
            training.counts.add_sum(step.answer.bits)
            if step.answer.record:
                training.counts.take_record(step.answer.record)
                training.counts.batch_norm |= self.replica.normalises_rows()

    def _position_after(self, step: Step) -> int:
        return self._session.clock.origin + step.batch.number + 1

    @property
    def divided(self) -> bool:
        """Whether other peers have a part in the current step."""
        return isinstance(self.step, SharedStep)

    # The session calls these.

    @property
    def is_scripted(self) -> bool:
        """Whether the current step is on the script's own batch, as the agent has asked."""
        return self.step is not None and self.step.common and self.step.offered

    @property
    def loads(self) -> bool:
        """Whether the current step only takes the state of another peer, and therefore has no loss."""
        return isinstance(self.step, SharedStep) and self.step.loads

    @property
    def may_repeat_rows(self) -> bool:
        """Whether this peer may rightly have trained the same rows as another, as its backup or to have some work."""
        only_follows = isinstance(self.step, SharedStep) and not self.step.has_had_task
        return self.offers and self.common and (self.has_loader or only_follows)

    def before_optimizer(self) -> None:
        """Complete the gradient, if the loop has had no earlier occasion."""
        if self.step is not None:
            self.step.finish()

    def before_turn(self) -> dict[str, Any]:
        """End the step, and return fields for the message."""
        skipped, self._skipped = self._skipped, {}
        if skipped and self.step is None:
            return skipped
        self.exchange_state()
        step, self.step = self.step, None
        if isinstance(step, SharedStep):
            self._standing.keep_copy(step.answer)
        if step is None and self._session.clock.stride:  # the script has trained on something else
            self.common = False
            self._standing.diverge()
        if step is None:
            self._session.training.diverge()
        if step is None or not step.offered:
            return {}
        clock, counts = self._session.clock, self.replica.counts
        position = self._position_after(step) if step.common else 0
        if isinstance(step, SharedStep):
            position = 0
            if self._standing.state is State.COMMON:
                position, counts.depth = step.answer.head
        if not self.offers:
            self.close()
            return {}
        methods = counts.methods(position or self._position_after(step))
        if position and clock.is_held:  # the run's clock does not go back with this loop
            position = max(position, int(clock.reading.position))
        batch: dict[str, Any] = {**step.batch.layout._asdict(), "sums": True, "position": position}
        batch.update(missed=counts.missed, methods=methods)
        return {"batch": {**batch, "cannot_skip": True} if clock.lacks_total else batch}

    def _pass_state(self, answer: Instruction) -> None:
        if self._upload is None:
            return
        try:
            if answer.give:
                transfer.give(self.replica, self._upload.channel)
            elif answer.action is Action.LOAD:
                transfer.take(self.replica, answer.state, self._upload.channel.wires)
                self._session.watch.mark()
        except HalfLoaded:
            self._mesh.connection.drop()  # or else the agent would save this state
            raise
        except Exception as error:  # noqa: BLE001 (each optimizer has its own)
            self.decline(f"the optimizer's state cannot pass between peers, because {str(error)[:200]}")
            self._standing.diverge()

    def after_change(self) -> None:
        """Take note that the agent has changed the parameters."""
        self._standing.reset()

    def close(self) -> None:
        """Take this peer out of the coming sums, until the next step begins."""
        self.after_change()
        if self.auditor:
            self.auditor.release()
        if self._upload:
            self._upload.release()
            self._upload.channel.close()
