"""The iterables that a script loops over."""

from __future__ import annotations

import logging
import math
import operator
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import Any

from .._hooks import batches
from .._session import own_agent
from ..mesh import Mesh
from .inner import micro_batches
from .loop import Loop
from .numbers import Numbering
from .passes import Passes

log = logging.getLogger("starling")


def steps(total: int, stop: int | None = None, *, skip: bool | None = None) -> Numbers:
    """Return the step numbers of a loop that follows the run's clock, for use in place of range(total).

    The numbers begin at the run's position and end with total - 1. With several peers some are skipped, and tests such
    as step % 100 == 0 hold if they hold for a skipped number. Join the mesh before the loop begins.

    A loop that counts its steps by itself skips none. Starling finds that in its source, unless skip says whether it
    may skip.

    steps(start, stop) replaces range(start, stop). The run then has stop - start steps, so start must be the same at
    all peers and after a restart.
    """
    numbers = _range("steps", total, stop)
    return Numbers(numbers, lambda: _steps(len(numbers), skip))


def epochs(
    total: int, loader: Any, *more: Any, accumulation: int = 1, share_rows: bool = False, skip: bool | None = None
) -> Numbers:
    """Return the epoch numbers of a loop that follows the run's clock, for use in place of range(total).

    The inner loop over loader ends when the run has reached the end of the epoch. The next one continues with the
    batches that it has not read.

    If the optimizer steps after every few batches, give their number as accumulation, and count them with
    starling.enumerate. The peers can then divide them. A loop that uses Accelerator.accumulate needs neither.

    share_rows says that the loss of each batch is a mean over independent rows, so that peers may also divide those.
    skip is as for starling.steps, and so is the start in epochs(start, stop, loader).
    """
    if len(more) > 1:
        raise TypeError("starling.epochs takes no step: call epochs(total, loader) or epochs(start, stop, loader)")
    *stop, loader = loader, *more
    numbers = _range("epochs", total, *stop)
    accumulation = micro_batches("epochs", accumulation)
    try:
        len(loader)
    except TypeError:
        raise TypeError(
            f"starling.epochs got a {type(loader).__name__} without a length: pass the DataLoader, or loop over "
            "starling.steps if it reads a stream"
        ) from None
    return Numbers(numbers, lambda: _epochs(len(numbers), loader, accumulation, share_rows, skip))


class Numbers:
    """An iterable with a length, for progress bars."""

    def __init__(self, numbers: range, iterate: Callable[[], Iterator[int]]) -> None:
        self._numbers, self._iterate = numbers, iterate

    def __len__(self) -> int:
        return len(self._numbers)

    def __iter__(self) -> Iterator[int]:
        return (number + self._numbers.start for number in self._iterate()) if self._numbers else iter(())


def _range(what: str, first: Any, stop: Any = None) -> range:
    return range(_count(what, first)) if stop is None else range(_count(what, first), _count(what, stop))


def _count(what: str, total: Any) -> int:
    try:
        return operator.index(total)
    except TypeError:
        raise TypeError(f"starling.{what} got {total!r}: pass the number of {what} as an integer") from None


def _joined() -> Mesh | None:
    """Return the mesh, unless the script trains alone."""
    mesh = Mesh.current
    if mesh is not None and mesh.active:
        if mesh.session.unregistered is not None:
            mesh.session.unregistered.restore_early()
        return mesh
    if own_agent.requested():
        log.warning("this loop will not finish sooner: call starling.wrap or starling.session before it")
    return None


def _steps(total: int, skip: bool | None) -> Iterator[int]:
    mesh = _joined()
    if mesh is None:
        yield from range(total)
    elif not mesh.session.clock.reading.clocked:
        yield from _own(mesh, total, 1)
    else:
        with closing(Loop(mesh, total, skip=skip)) as loop:
            numbering = Numbering()
            while (step := loop.upcoming()) is not None:
                yield numbering.next(step, loop.enter(step), last=step == total - 1, stride=loop.stride or 1)
                loop.leave()


def _own(mesh: Mesh, total: int, steps_in_one: int) -> Iterator[int]:
    """Count this peer's own steps or epochs, in a run without a clock."""
    clock = mesh.session.clock
    try:
        for i in range(max(0, mesh.steps - clock.origin) // steps_in_one, total):
            if mesh.session.stopped:
                return
            yield i
    finally:
        clock.end_own_loop(total * steps_in_one, mesh.steps)


def _epochs(total: int, loader: Any, accumulation: int, splits: bool, skip: bool | None) -> Iterator[int]:
    mesh = _joined()
    if mesh is None or not len(loader):
        yield from range(total)
        return
    passes = Passes(mesh, loader, total, accumulation, splits)
    undo = batches.intercept(loader, passes.iterate) if mesh.session.clock.reading.clocked else None
    if undo is None:
        yield from _own(mesh, total, math.ceil(len(loader) / accumulation))
        return
    try:
        yield from passes.epochs(skip)
    finally:
        undo()
