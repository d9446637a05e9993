"""The steps of a loop that has joined the run. A step begins with a call, and ends when the script uses a gradient."""

from __future__ import annotations

import zlib
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from .._clock.overhead import overhead
from .._summing import fingerprint
from .._summing.audit import Method
from .._summing.batch import Batch, Layout
from .._summing.instruction import Action, Cut
from .._summing.scales import LossScale
from .._summing.sharing import Sharing
from .._summing.step import SharedStep, Step
from .._summing.turns import Turns
from ..mesh import Mesh
from . import gradients, trees, trial
from .call import Call
from .gradients import Gradients
from .joints import Unfit
from .outputs import Outputs, Piece
from .site import Site
from .verdicts import Verdict

MAX_PARTS = 4096  # of a step; each needs a value in the vector
AUDITED_ROWS = 2


class Steps:
    """Use call for each call that can be divided, before_backward for each backward pass, and then sum."""

    def __init__(self, mesh: Mesh, optimizers: Callable[[], list[Any]], rows: int) -> None:
        """A call usually has rows rows."""
        self.mesh = mesh
        self._layout = Layout(1, min(max(rows, 2), MAX_PARTS), splits=True, eager=False)
        mesh.session.clock.begin_without_total()
        self.sharing = Sharing(mesh, None, optimizers)
        self.sharing.has_loader = True
        self.sharing.has_trials = True
        self.sharing.method = Method.PIECE
        self.sharing.divides_calls = True
        self.sharing.describe = lambda _: (0, [])  # each sum compares the inputs of its calls instead
        self.sharing.open()
        self._parameters = self.sharing.replica.parameters
        self.places = {id(p): i for i, p in enumerate(self._parameters)}
        self._turns = Turns(mesh, self.sharing)
        self._outputs = Outputs(mesh.session.address)
        self._divides = False  # a call with a gradient could be divided
        self._is_summed = False
        self._step: Step | None = None
        self._reset()

    def _reset(self) -> None:
        self._cuts: list[Cut] = []  # of the step's calls
        self._names: Counter[str] = Counter()  # of its calls so far
        self._gradients: Gradients | None = None  # from its first backward pass on
        self._propagated: list[tuple[Call, Sequence[Any]]] = []  # its divided calls, each with its gradient
        self._losses: list[Any] = []

    @property
    def number(self) -> int:
        """The sums so far."""
        return self._turns.steps + self._is_summed

    @property
    def awaits_sum(self) -> bool:
        """Whether a backward pass has left gradients of this peer's own."""
        return self._gradients is not None

    @property
    def is_replaced(self) -> bool:
        """Whether the step has no sum, because this peer has fallen behind and takes the state of another."""
        return isinstance(self._step, SharedStep) and self._step.loads

    def turn(self) -> None:
        """End a step that is complete. By now all optimizers have used its gradient."""
        if self._is_summed:
            is_shared = isinstance(self._step, SharedStep)
            self._is_summed = False
            self._step = None
            self._reset()
            self._turns.end_step(is_shared)

    def end(self) -> None:
        """Give the agent a turn for all complete steps."""
        self.turn()
        self._turns.end_loop()
        self._outputs.close()

    def _begin(self) -> Step:
        if self._step is None:
            earlier = [] if self.sharing.stays_alone else gradients.take(self._parameters)  # a shared step clears them
            self._step = step = self.sharing.begin(Batch(self._layout, self.number, 0, 1), whole=not self._divides)
            gradients.swap(self._parameters[: len(earlier)], earlier)
            if isinstance(step, SharedStep):
                self._cuts = step.answer.cuts
        return self._step

    # Calls.

    def call(self, site: Site, verdict: Verdict, run: Callable[[], Any]) -> Any:
        """Return the output of a call that can be divided. run makes it as the script has."""
        with overhead:
            self._divides |= site.learns
            step, name = self._begin(), self._name_of(site)
            if isinstance(step, SharedStep):
                site.keep()
                if step.is_audited and site.trained and not self.awaits_sum:
                    self._audit(step, site)
                cuts = [] if verdict.is_timed else self._cuts
                try:
                    return Call(self, site, verdict, name, cuts, self._layout.parts).output()
                except Unfit:
                    pass
        with site.own_random_numbers(f"{name} 0"):
            return run()

    def _name_of(self, site: Site) -> str:
        """A call that only some peers make does not change the names of the others."""
        place = self.places.get(id(site.parameters[0]))
        kind = f"{self.number} {type(site.module).__name__} {len(site.parameters)} {place} {site.rows} {site.learns}"
        self._names[kind] += 1
        return f"{kind} {self._names[kind]}"

    def _audit(self, step: SharedStep, site: Site) -> None:
        leaves = site.cut(range(AUDITED_ROWS))

        def run() -> Any:
            with trial.steady(site):
                outputs = trees.leaves_of(trial.run_steadily(site, leaves))
                score = trial.score([leaf for leaf in outputs if getattr(leaf, "requires_grad", False)])
                (score * step.loss_scale).backward()
            return 0.0  # the score is no loss, and may be close to 0

        step.audit({"call": run}, leaves, [])

    # The protocol Course.

    def exchange(self, name: str, own: Piece | None, peers: list[int]) -> list[Piece | None]:
        """See Course."""
        with overhead, self.mesh.session.slowdown.waiting():
            step = self.mesh.session.clock.origin + self._turns.steps
            return self._outputs.exchange(step, zlib.crc32(name.encode()), own, peers)

    def count(self, work: float, lone: float) -> None:
        """See Course."""
        if isinstance(step := self._step, SharedStep):
            step.count(round(work * len(step.answer.task) / self._layout.parts), round(lone))

    def propagate(self, call: Call, upstream: Sequence[Any]) -> dict[range, list[Any]]:
        """See Course."""
        step, everything = self._step, range(self._layout.parts)
        if self._gradients is None or not isinstance(step, SharedStep) or not call.is_divided:
            return {rows: call.backward(rows, upstream) for rows in call.pieces_of(everything)}
        self._propagated.append((call, [None if each is None else each.clone() for each in upstream]))
        with self._gradients.of_rows():
            known = {rows: call.backward(rows, upstream) for rows in call.pieces_of(step.answer.task)}
            step.pause_upload()
        return known

    @contextmanager
    def discarding(self) -> Iterator[None]:
        """See Course."""
        kept = gradients.take(self._parameters)
        try:
            yield
        finally:
            gradients.swap(self._parameters, kept)

    # The sum.

    def before_backward(self, roots: Any) -> None:
        """Prepare for a backward pass of the script from one tensor or several."""
        step = self._begin()
        if self._gradients is None:
            is_shared = isinstance(step, SharedStep)
            self._gradients = Gradients(self._parameters if is_shared else [])
            if isinstance(step, SharedStep):
                step.accept(*step.task)
        if getattr(roots, "numel", int)() == 1:
            self._losses.append(roots.detach().reshape(()))

    def sum(self) -> None:
        """Replace this peer's gradients by those of all, if there was a backward pass."""
        step, kept = self._step, self._gradients
        if step is None or kept is None:
            return
        self._gradients = None
        self._is_summed = True
        if isinstance(step, SharedStep):
            kept.end()
            self._submit(step, kept)
            kept.add_earlier()
        else:
            step.finish()
        if self._losses and not self.is_replaced:
            loss = self._losses[0] if len(self._losses) == 1 else sum(self._losses) / len(self._losses)
            scale = LossScale(self.mesh.session).value
            self.mesh.log(loss=loss if scale == 1 else loss / scale)
        self._propagated = []

    def _submit(self, step: SharedStep, kept: Gradients) -> None:
        """Submit this peer's task, and then any of a late peer. Without a sum, compute the whole gradient."""
        step.fingerprint = self._fingerprint(step.loss_scale)
        kept.add_whole(len(step.answer.task) / self._layout.parts)
        step.submit(repeats=True)
        while step.task:
            self._repeat(step.answer.task, kept)
            step.accept(*step.task)
            step.submit(repeats=True)
        if step.answer.action is Action.WHOLE:
            gradients.take(self._parameters)
            self._repeat(range(self._layout.parts), kept)

    def _repeat(self, parts: range, kept: Gradients) -> None:
        for call, upstream in self._propagated:
            for rows in call.pieces_of(parts):
                call.backward(rows, upstream)
        kept.add_whole(len(parts) / self._layout.parts)

    def _fingerprint(self, scale: float) -> list[float]:
        """Describe which calls the gradient has divided, their inputs, and the gradient of the script's loss."""
        calls = [call for call, _ in self._propagated]
        names = fingerprint.of_text(" ".join(call.name for call in calls))
        inputs = [sum(slots) for slots in zip(*(call.inputs for call in calls if call.inputs))]
        is_common = all(call.is_common for call in calls)
        loss = fingerprint.size_of([each for _, upstream in self._propagated for each in upstream]) if is_common else 0
        return [names, loss / scale, *inputs]
