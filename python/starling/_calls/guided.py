"""Divides the calls in the steps of a trainer, or of another loop that knows where its steps begin."""

from __future__ import annotations

from .._hooks import calls
from .._summing import ranks
from .._summing.batch import Batch, Piece
from .._summing.sharing import Sharing
from .._summing.step import SharedStep, Step
from ..mesh import Mesh
from .divider import Divider, Listener
from .site import Site
from .steps import Steps, layout_of, prepare
from .verdicts import Verdict

PATIENCE = 3  # shared steps in a row that cannot be divided
OTHER_INPUTS = (
    "its model gets other inputs than those of the other peers; give all the same files, and each generator a seed"
)
WHOLE = Piece(0, range(1), 1)  # the loop trains this, whatever its task is


def is_possible(rows: int) -> bool:
    """Report whether a loop whose batches have some rows may try to divide its calls."""
    return rows > 1 and ranks.count() == 1 and calls.is_supported()


def open_for(mesh: Mesh, sharing: Sharing, rows: int) -> Guided | None:
    """Replace Sharing.open. Return None if the loop does not share."""
    prepare(sharing)
    sharing.open()
    return Guided(mesh, sharing, rows) if sharing.offers else None


class Guided(Listener):
    """The loop begins each step here, and trains its whole batch. Step.finish sums the gradients at the latest."""

    def __init__(self, mesh: Mesh, sharing: Sharing, rows: int) -> None:
        self._layout = layout_of(rows)
        self._sharing = sharing
        self._steps = Steps(mesh, sharing)
        self._divider = Divider(self)
        self._divider.steps = self._steps
        self._why = "it calls no module"  # the last outermost call has stayed whole
        self._progress = 0  # the calls that were divided or tried before the last shared step
        self._differences = 0  # the last steps, as far as each had other inputs than those of the other peers
        self._idle = 0  # shared steps without any

    @property
    def has_met_other_inputs(self) -> bool:
        """Whether any peer has ever sent a piece for other inputs than this one's."""
        return self._steps.has_met_other_inputs

    def begin(self, batch: Batch, whole: bool = False) -> Step:
        """Replace Sharing.begin. The step has a layout of its own."""
        if self._idle >= PATIENCE or not self._divider.works:
            self._sharing.decline(f"a step has one micro-batch, and {self._why}")
        self._differences = self._differences + 1 if self._steps.has_other_inputs else 0
        if self._differences == 1:  # it may have another order, which a copy of the state would bring
            self._sharing.after_change()
        elif self._differences >= PATIENCE:
            self._sharing.decline(OTHER_INPUTS)
        step = self._steps.begin(batch._replace(layout=self._layout), whole)
        if isinstance(step, SharedStep):
            step.seed(WHOLE)
            progress, self._progress = self._progress, self._steps.divisible + self._divider.observations
            self._idle = self._idle + 1 if progress == self._progress else 0
        return step

    def close(self) -> None:
        """Undo the patches."""
        self._steps.close()
        self._divider.close()

    def follows(self) -> bool:
        return isinstance(self._steps.step, SharedStep)

    def after_call(self, site: Site, verdict: Verdict) -> None:
        if verdict.why:
            self._why = f"the calls of {type(site.module).__name__} cannot be divided, because {verdict.why}"
