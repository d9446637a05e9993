"""The divided calls of each step, and the sum of their gradients when the script first uses one."""

from __future__ import annotations

import zlib
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext
from typing import Any

from .._clock.overhead import overhead
from .._hooks import gradients as uses
from .._summing import fingerprint
from .._summing.audit import Method
from .._summing.batch import MAX_PARTS, Batch, Layout
from .._summing.instruction import Action, Cut
from .._summing.sharing import Sharing
from .._summing.step import SharedStep, Step
from .._summing.vector import EXACT_INTEGERS
from ..mesh import Mesh
from . import gradients, trees, trial
from .call import Call
from .division import Division
from .gradients import Gradients
from .joints import Unfit
from .outputs import Outputs, Piece
from .site import Site
from .verdicts import Verdict

AUDITED_ROWS = 2
# A new leader may not know the cuts of a step. A peer then computes all outputs, but the calls still count as divided.
UNKNOWN_CUTS = (Cut(range(0), 0, is_own=False),)


def layout_of(rows: int) -> Layout:
    """Return the layout of a step whose calls usually have some rows."""
    return Layout(1, min(max(rows, 2), MAX_PARTS), splits=True, eager=False, calls=True)


def prepare(sharing: Sharing) -> None:
    """Say how such steps are checked, before Sharing.open."""
    sharing.method = Method.PIECE
    sharing.has_trials = True


class Steps:
    """A step lasts from begin to its sum. A call outside one stays whole."""

    def __init__(self, mesh: Mesh, sharing: Sharing, demand: Callable[[], None] = lambda: None) -> None:
        """demand may begin a step, when a call or a backward pass needs one."""
        self._mesh = mesh
        self._sharing = sharing
        self._demand = demand
        self._parameters = sharing.replica.parameters
        self.places = {id(p): i for i, p in enumerate(self._parameters)}
        self._outputs = Outputs(mesh.session.address)
        self.step: Step | None = None  # until its sum
        self.sums = 0
        self.divisible = 0  # the calls with a gradient that could be divided
        self.applies_other_sums = True  # those of peers that have divided other calls
        self.has_differed = False  # it has refused one of those
        self.has_met_other_inputs = False  # at any peer, in any step
        self.has_other_inputs = False  # than all other peers, in the latest step
        self.is_trying = False  # a call of the step has been observed or timed, so its time is not the usual one
        self._position = 0  # of the latest step on the run's clock
        self._cuts: Sequence[Cut] = ()  # of its calls
        self._names: Counter[str] = Counter()  # of its calls so far
        self._gradients: Gradients | None = None  # from its first backward pass on
        self._propagated: list[tuple[Call, Sequence[Any]]] = []  # its divided calls, each with its gradient
        self._usual_calls = 0  # the number of those in the previous step
        self._inputs: list[list[float]] = []  # the fingerprints of the divided calls, and of the timed ones

    @property
    def awaits_sum(self) -> bool:
        """Whether the step has had a backward pass."""
        return self._gradients is not None

    def begin(self, batch: Batch, whole: bool = False) -> Step:
        """Replace Sharing.begin."""
        with uses.unwatched():
            earlier = [] if self._sharing.stays_alone else gradients.take(self._parameters)  # a shared step clears them
            self.step = step = self._sharing.begin(batch, whole)
            gradients.swap(self._parameters[: len(earlier)], earlier)
        self._position = self._mesh.session.clock.origin + batch.number
        self.is_trying = False
        self.has_other_inputs = False
        self._names.clear()
        self._gradients = None
        self._propagated = []
        self._inputs = []
        if isinstance(step, SharedStep):
            is_summed = step.answer.action in (Action.TRAIN, Action.APPLY)
            self._cuts = step.answer.cuts or (UNKNOWN_CUTS if is_summed else ())
            step.completion = self.sum
        return step

    def note_trial(self) -> None:
        """Note that a call has been observed."""
        self._demand()
        self.is_trying = True

    def close(self) -> None:
        """End the loop."""
        uses.release()
        self._outputs.close()

    # Calls.

    def call(self, site: Site, verdict: Verdict, run: Callable[[], Any]) -> Any:
        """Return the output of a call that can be divided. run makes it as the script has."""
        with overhead:
            self.divisible += site.learns
            self._demand()
            step, name = self.step, self._name_of(site)
            self.is_trying |= verdict.is_timed
            if isinstance(step, SharedStep):
                site.keep()
                with uses.unwatched():
                    if step.is_audited and site.trained and not self.awaits_sum:
                        self._audit(step, site)
                    cuts = () if verdict.is_timed else self._cuts
                    division = Division(self, site, cuts, step.batch.layout.parts, verdict.grain)
                    try:
                        return Call(self, site, verdict, name, division).output()
                    except Unfit:
                        verdict.note_unfit()
        with site.own_random_numbers(f"{name} 0"):
            return run()

    def _name_of(self, site: Site) -> str:
        """A call that only some peers make does not change the names of the others."""
        place = self.places.get(id(site.parameters[0]))
        kind = f"{self._position} {type(site.module).__name__} {len(site.parameters)} {place} {site.rows} {site.learns}"
        self._names[kind] += 1
        return f"{kind} {self._names[kind]}"

    def _audit(self, step: SharedStep, site: Site) -> None:
        leaves = site.cut(range(AUDITED_ROWS))

        def run() -> float:
            with trial.steady(site):
                outputs = trees.leaves_of(trial.run_steadily(site, leaves))
                if learning := [leaf for leaf in outputs if getattr(leaf, "requires_grad", False)]:
                    (trial.score(learning) * step.loss_scale).backward()
            return 0.0  # the score is no loss, and may be close to 0

        step.audit({"call": run}, leaves, [])

    # The protocol Course.

    def exchange(self, name: str, own: Piece | None, peers: list[int]) -> list[Piece | None]:
        """See Course."""
        with overhead, self._mesh.session.slowdown.waiting():
            return self._outputs.exchange(self._position, zlib.crc32(name.encode()), own, peers)

    def note_inputs(self, arrived: int, fitting: int) -> None:
        """See Course."""
        self.has_met_other_inputs |= fitting < arrived
        self.has_other_inputs |= arrived > 0 and not fitting

    def count(self, work: float, lone: float) -> None:
        """See Course."""
        if isinstance(step := self.step, SharedStep):
            step.count(round(work * _share_of(step)), round(lone))

    def propagate(self, call: Call, upstream: Sequence[Any]) -> dict[range, list[Any]]:
        """See Course."""
        step = self.step
        self._inputs.append(call.division.inputs)
        if self._gradients is None or not isinstance(step, SharedStep) or not call.division.is_divided:
            return {rows: call.backward(rows, upstream) for rows in call.division.pieces_of(None)}
        self._propagated.append((call, [None if each is None else each.clone() for each in upstream]))
        pieces = call.division.pieces_of(step.answer.task)
        # A peer without a piece gets a task now and then, to show its speed.
        timed = [] if any(share.is_own for share in call.division.shares) else pieces[:1]
        # A gradient that changes after it has left is sent again. That of a timed call is added only at the end.
        seems_last = len(self._propagated) == self._usual_calls and len(pieces) == 1 and not self.is_trying
        with self._gradients.of_rows(), step.sending_early() if seems_last else nullcontext():
            return {rows: call.backward(rows, upstream, rows in timed) for rows in pieces}

    @contextmanager
    def discarding(self) -> Iterator[None]:
        """See Course."""
        kept = gradients.take(self._parameters)
        try:
            yield
        finally:
            gradients.swap(self._parameters, kept)

    # The sum.

    def before_backward(self) -> None:
        """Prepare for a backward pass of the script."""
        uses.release()
        self._demand()
        self._collect()

    def _collect(self) -> None:
        if self._gradients is None and self.step is not None:
            self._gradients = Gradients(self._parameters if isinstance(self.step, SharedStep) else [])
            if isinstance(self.step, SharedStep):
                self.step.accept(*self.step.task)

    def after_backward(self) -> None:
        """Make the next use of a gradient end the step."""
        if self.awaits_sum:
            uses.before_use(self.places, self.sum)

    def sum(self) -> None:
        """End the step, and give the parameters the gradient of one machine."""
        uses.release()
        self._collect()
        step, kept = self.step, self._gradients
        if step is None or kept is None:
            return
        self._gradients = None
        with overhead, uses.unwatched():
            if isinstance(step, SharedStep):
                step.completion = None
                kept.end()
                self._submit(step, kept)
                kept.add_earlier()
            else:
                step.finish()
        self.step = None
        self.sums += 1
        self._usual_calls = len(self._propagated)
        self._propagated = []

    def _submit(self, step: SharedStep, kept: Gradients) -> None:
        """Submit this peer's task, and then any of a late peer. Without a fitting sum, compute the whole gradient."""
        names = " ".join(call.name.rpartition(" ")[0] for call, _ in self._propagated)  # without their counts
        if self.has_other_inputs:  # then no other peer's gradient fits its own
            names += self._mesh.peer
        step.division = division = 1 + zlib.crc32(names.encode()) % (EXACT_INTEGERS - 1)
        step.tally = lambda: [division] if 0 in step.answer.task else []
        step.is_timed = not self.is_trying
        if not self._propagated:  # a step without a divided call has a known time too
            step.count(1, 1)
        step.fingerprint = self._fingerprint(step.loss_scale)
        kept.add_whole(_share_of(step))
        step.submit(repeats=True)
        while step.task:
            self._repeat(step.answer.task)
            kept.add_whole(_share_of(step))
            step.accept(*step.task)
            step.submit(repeats=True)
        is_other = step.answer.action is Action.APPLY and step.tallies[0] != division and not self.applies_other_sums
        self.has_differed |= is_other
        if step.answer.action is Action.WHOLE or is_other:
            gradients.take(self._parameters)
            self._repeat(None)
            kept.add_whole(1)

    def _repeat(self, parts: range | None) -> None:
        for call, upstream in self._propagated:
            for rows in call.division.pieces_of(parts):
                call.backward(rows, upstream)

    def _fingerprint(self, scale: float) -> list[float]:
        """Describe the inputs of the calls, and the gradient of the script's loss, which shows its labels."""
        is_common = all(call.division.is_common for call, _ in self._propagated)
        loss = fingerprint.size_of([each for _, upstream in self._propagated for each in upstream]) if is_common else 0
        return [loss / scale, *(min(sum(slots), 1e30) for slots in zip(*self._inputs))]


def _share_of(step: SharedStep) -> float:
    return len(step.answer.task) / step.batch.layout.parts
