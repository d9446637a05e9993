"""What starling run changes in PyTorch for a plain loop. Every process of a run imports this, so it imports little."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import TYPE_CHECKING, Any

from .._auto import command
from .._hooks.patches import around

if TYPE_CHECKING:
    from .loop import Loop


def attach(package: Any) -> None:
    """Follow the optimizers that no trainer creates. Nothing else changes until there is one."""
    around(package.optim.Optimizer, "__init__", _create)


def _create(original: Callable[..., None], optimizer: Any, *args: Any, **options: Any) -> None:
    original(optimizer, *args, **options)
    if command.may_attach():
        loop().add(optimizer)


@cache
def loop() -> Loop:
    """Return the loop of this process."""
    from .loop import Loop

    return Loop()
