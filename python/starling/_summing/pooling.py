"""What shared steps tell the package _pool."""

from __future__ import annotations

from .batch import Layout


class NoPool:
    """The base class, for a model that computes all its layers itself."""

    def begin_step(self, agent: str, step: int, layout: Layout) -> None:
        """Prepare for a step of the run. The trained parameters stay as they are until end_step."""

    def is_asking(self) -> bool:
        """Report whether neighbours compute layers for this peer. Their gradients come last, and occupy its link."""
        return False

    def begin_work(self, bits: int) -> None:
        """Prepare for passes whose gradient the peers sum with some bits."""

    def end_work(self, nanoseconds: int) -> None:
        """Note that those passes are over."""

    def lone_time(self) -> int:
        """Return the nanoseconds of a whole step without neighbours, or 0 if the step has had no help."""
        return 0

    def figures(self) -> dict[str, float]:
        """Return figures for the agent, by their names."""
        return {}

    def end_step(self) -> None:
        """Stop computing for neighbours."""
