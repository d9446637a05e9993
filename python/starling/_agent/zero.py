"""The state of a ZeroRedundancyOptimizer, whose own state_dict needs a collective that gathers it at one rank."""

from __future__ import annotations

from typing import Any


class Partition:
    """This rank's part of such an optimizer."""

    def __init__(self, optimizer: Any) -> None:
        self._optimizer = optimizer

    def state_dict(self) -> dict[str, Any]:
        """Return the state of the local optimizer."""
        return {"rank": (self._optimizer.rank, self._optimizer.world_size), "local": self._optimizer.optim.state_dict()}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Load it, if it is that of the same parameters."""
        if state["rank"] != (self._optimizer.rank, self._optimizer.world_size):
            raise ValueError(f"it was divided among {state['rank'][1]} ranks")
        self._optimizer.optim.load_state_dict(state["local"])
