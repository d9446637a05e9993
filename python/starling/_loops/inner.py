"""The iterables of an inner loop that accumulates gradients."""

from __future__ import annotations

import builtins
import weakref
from collections.abc import Iterable, Iterator
from numbers import Integral
from typing import Any, TypeVar

from ..mesh import Mesh
from .cycle import Cycle
from .loop import running

T = TypeVar("T")

_cycles: weakref.WeakKeyDictionary[Any, Cycle] = weakref.WeakKeyDictionary()  # by loader, outside a clocked loop


def accumulate(count: int, loader: Any = None, *, share_rows: bool = False) -> Iterator[Any]:
    """Return this peer's share of the count micro-batches of one step, for use in place of range(count).

    With a loader, the items are its batches instead of indexes, and a new pass begins when one ends. Use it inside
    starling.steps, and keep dividing each loss by count: the peers sum their gradients.

    share_rows says that the loss is a mean over independent rows, so that peers may divide the one batch of a step.
    """
    count = micro_batches("accumulate", count)
    if isinstance(loader, (list, tuple, range)):
        raise TypeError(f"starling.accumulate got a {type(loader).__name__}: pass a DataLoader, or only the count")
    if share_rows and (count > 1 or loader is None):
        raise ValueError("share_rows divides one batch: call starling.accumulate(1, loader, share_rows=True)")
    mesh = Mesh.current
    loop = running()
    if mesh is None or loop is None or not loop.optimizers or loop.flat:
        return _all(count, loader)
    if id(loader) not in loop.nested:
        from .accumulation import Nested  # imports PyTorch

        loop.nested[id(loader)] = Nested(mesh, loop, loader)
    return iter(loop.nested[id(loader)].step(count, share_rows))


def _all(count: int, loader: Any) -> Iterator[Any]:
    for index in range(count):
        yield from [index] if loader is None else _cycles.setdefault(loader, Cycle()).take(lambda: iter(loader))


def enumerate(batches: Iterable[T], start: int = 0) -> Iterator[tuple[int, T]]:
    """Number the batches of the inner loop of starling.epochs, for use in place of the built-in enumerate.

    The numbers are those of the run. Like those of starling.steps, they also stand for skipped ones.

    If peers divide a step, each gets the last numbers of that step. A test such as (i + 1) % accumulation == 0 then
    holds after its last micro-batch.
    """
    for index, batch in builtins.enumerate(batches):
        loop = running()
        yield start + (loop.passes.take_number(index) if loop and loop.passes else index), batch


def micro_batches(function: str, count: Any) -> int:
    """Check the number of micro-batches that a function got."""
    if not isinstance(count, Integral) or int(count) < 1:
        raise ValueError(f"starling.{function} got {count!r}: pass the micro-batches of a step, as an integer above 0")
    return int(count)
