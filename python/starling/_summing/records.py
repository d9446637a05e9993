"""Decides whether an object that the script has registered can pass to a joining peer."""

from __future__ import annotations

import logging
from functools import cache
from typing import Any

from .._restore.parts import follows_model, is_record
from . import portable

log = logging.getLogger("starling")

MAX_BYTES = 16 << 20  # of a record, besides one copy of the parameters


def may_travel(name: str, part: Any, parameters: list[Any]) -> bool:
    """Report whether a part fits in a state. A record that does not stays at this peer, so that sharing goes on."""
    if follows_model(part) or not is_record(part):
        return True
    limit = MAX_BYTES + sum(p.numel() * p.element_size() for p in parameters)
    why = obstacle(part.state_dict(), limit)
    if why:
        _warn(name, why)
    return not why


def obstacle(state: Any, limit: float = float("inf")) -> str:
    """Return why a state cannot travel, or an empty string."""
    try:
        size = len(portable.encode(state))
    except ValueError as error:
        return str(error)
    return f"it has more than {limit} bytes" if size > limit else ""


@cache
def _warn(name: str, why: str) -> None:
    log.warning("the state %r does not pass to a joining peer, because %s", name, why)
