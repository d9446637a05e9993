"""What starling run --loss changes in PyTorch. Every process of a run imports this, so it imports little."""

from __future__ import annotations

from typing import Any

from .._auto import command
from .._session import verification
from .._unedited import auto as calls


def attach(package: Any) -> None:
    """Patch PyTorch as the launcher's options require."""
    if verification.is_wanted():
        from .._summing.comparison import switch_dropout_off

        switch_dropout_off(package)
    if command.LOSS:
        from .loop import Loop

        Loop(is_sum=command.LOSS == "sum", calls=calls.loop()).install()
