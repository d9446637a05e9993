"""The inner loop of an unedited script that takes a step after each batch. It imports PyTorch."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from .._calls import guided
from .._clock.units import rows_of
from .._summing.batch import Batch, Layout
from .._summing.sharing import Sharing
from ..mesh import Mesh
from . import sharing
from .loop import Loop


class Whole:
    """It takes the place of Flat. The script gets whole batches, and the calls of its model are divided.

    The script keeps its own random numbers as long as all peers take all its steps, so its noise is one machine's too.
    """

    accumulates = False
    summed: tuple[str, ...] = ()

    def __init__(self, mesh: Mesh, loop: Loop, loader: Any) -> None:
        self._mesh = mesh
        self._loop = loop
        is_fresh = not loop.position and not mesh.session.clock.origin
        follows = is_fresh and mesh.session.generators.follow_script()
        self._sharing = Sharing(mesh, loader, lambda: loop.optimizers)
        self._reader = sharing.Reader(mesh, loader, self._sharing.order)
        if why := sharing.obstacle(mesh, loader):
            self._sharing.decline(why)
        self._guided = guided.open_for(mesh, self._sharing, rows_of(loader))
        self._reader.feed.follows_script = follows
        self._next = 0  # the step that follows the last

    def step(self, begin: Callable[[], Iterator[Any]], epoch: int, index: int, length: int) -> Iterator[Any]:
        """Yield a batch of an epoch that has length of them."""
        if not self._loop.sets_rates:
            self._sharing.decline("its optimizer has no learning rate that Starling can set")
        elif self._loop.stride > 1:
            self._sharing.decline("its optimizer does not step after each batch; use Accelerator.accumulate")
        number = epoch * length + index
        batch = Batch(Layout(1), number, epoch, 1, number + self._loop.schedules.unsettled)
        if number != self._next or self._guided is None or self._guided.has_met_other_inputs:
            self._leave_script()
        self._next = number + 1
        step = (self._guided or self._sharing).begin(batch, whole=not self._loop.stride)
        if not step.common or self._sharing.loads:
            self._leave_script()
        yield from self._reader.take(begin, step, index, guided.WHOLE)
        step.finish()

    def _leave_script(self) -> None:
        """Seed each step from now on. A peer that has not taken all steps cannot know the script's random numbers."""
        feed, generators = self._reader.feed, self._mesh.session.generators
        if feed.follows_script:
            feed.follows_script = False
            feed.close()
            generators.take_over()
            generators.separate()

    def close(self) -> None:
        """End the loop."""
        self._sharing.close()
        self._mesh.session.sharing = None
        self._mesh.session.generators.take_over()
        if self._guided:
            self._guided.close()
