"""The bounds that a script sets on the gain."""

from __future__ import annotations

from typing import NamedTuple


class Limit(NamedTuple):
    """A bound on the gain."""

    gain: float
    why: str  # for the user, with the change that would allow more speed


def whole_passes(epochs: float) -> Limit:
    """Return the bound at which a peer reads all of a loader by itself."""
    advice = "for more speed, use a DataLoader with its usual sampler, or starling.shard"
    return Limit(epochs, f"each peer must read the whole loader once, because Starling cannot divide it; {advice}")
