"""The steps of a plain loop that has joined the run. One begins with a call, and ends when a gradient is used."""

from __future__ import annotations

import logging
from collections.abc import Callable
from typing import Any

from .._calls import steps as divided
from .._session.stopping import Stopped
from .._summing.batch import Batch
from .._summing.scales import LossScale
from .._summing.sharing import Sharing
from .._summing.step import SharedStep, Step
from .._summing.turns import Turns
from ..mesh import Mesh

log = logging.getLogger("starling")


class Steps:
    """Begins a step on demand, and gives the agent its turn before the next."""

    def __init__(self, mesh: Mesh, optimizers: Callable[[], list[Any]], rows: int) -> None:
        """A call usually has rows rows."""
        self.mesh = mesh
        self._layout = divided.layout_of(rows)
        mesh.session.clock.begin_without_total()
        self.sharing = Sharing(mesh, None, optimizers)
        self.sharing.has_loader = True
        self.sharing.is_always_common = True
        self.sharing.describe = lambda _: (0, [])  # each sum compares the inputs of its calls instead
        divided.prepare(self.sharing)
        self.sharing.open()
        self.divided = divided.Steps(mesh, self.sharing, self._demand)
        self.divided.applies_other_sums = False  # all peers have made the same calls since their start
        self._turns = Turns(mesh, self.sharing)
        self._step: Step | None = None  # until its turn
        self._losses: list[Any] = []  # of its backward passes
        self._is_apart = False  # it shares no further step

    @property
    def is_replaced(self) -> bool:
        """Whether the step has no sum, because this peer has fallen behind and takes the state of another."""
        return isinstance(self._step, SharedStep) and self._step.loads

    def add_loss(self, loss: Any) -> None:
        """Take note of what the script is about to differentiate."""
        self._demand()
        if getattr(loss, "numel", int)() == 1:
            self._losses.append(loss.detach().reshape(()))

    def complete(self) -> None:
        """Sum the gradients, if there was a backward pass."""
        if self.divided.awaits_sum:
            self.divided.sum()

    def end(self) -> None:
        """Give the agent a turn for all complete steps."""
        self.complete()
        self._turn()
        self._turns.end_loop()

    def _demand(self) -> None:
        if self.divided.step is not None:
            return
        self._turn()
        if self.mesh.session.stopped:
            raise Stopped
        if self.divided.has_differed and not self._is_apart:
            self._is_apart = True
            self.sharing.close()
            log.warning(
                "this peer trains on alone, because its model gets other calls or other inputs than at the other "
                "peers: give all the same files, seed each generator, and let no branch depend on the host or the time"
            )
        batch = Batch(self._layout, self._turns.steps, 0, 1)
        self._step = self.divided.begin(batch, whole=self._is_apart or not self.divided.divisible)

    def _turn(self) -> None:
        """End a step that has had its sum. By now all optimizers have used that."""
        if self._step is None or self.divided.step is not None:
            return
        losses, self._losses = self._losses, []
        if losses and not self.is_replaced:
            loss = losses[0] if len(losses) == 1 else sum(losses) / len(losses)
            scale = self._step.loss_scale if isinstance(self._step, SharedStep) else LossScale(self.mesh.session).value
            self.mesh.log(loss=loss if scale == 1 else loss / scale)
        is_shared, self._step = isinstance(self._step, SharedStep), None
        self._turns.end_step(is_shared)
