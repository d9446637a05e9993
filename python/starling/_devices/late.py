"""Numbers of a step that are still on a device. Reading them at once would wait for that device in every step."""

from __future__ import annotations

import math
import sys
from collections.abc import Callable
from typing import Any

from .shards import gathered


class Late:
    """Lets those numbers travel with the next copy of parameters, and keeps them until a message can carry them."""

    def __init__(self, model: Any) -> None:
        self.transfers: Any = getattr(model, "transfers", None)  # None unless the model is on a device
        self.loss: float | None = None
        self._figures: dict[str, float] = {}
        self._overflows: Any = None  # counts skipped steps on the device
        self._skipped = 0  # steps that the agent has counted although they changed nothing

    def is_late(self, value: Any) -> bool:
        """Report whether a value is a tensor that is not read at once."""
        return self.transfers is not None and getattr(getattr(value, "device", None), "type", "cpu") != "cpu"

    def tensor(self, key: Any, value: Any, then: Callable[[Any], None]) -> None:
        """Call then with a value on the host, now or later. A later value with the same key replaces it."""
        if not hasattr(value, "detach"):
            then(value)
        elif self.is_late(value):
            self.transfers.defer(key, _plain(value), then)
        else:
            then(_plain(value).cpu())

    def hold(self, value: Any) -> Any:
        """Copy a number without reading it."""
        return _plain(value).clone() if hasattr(value, "detach") else float(value)

    def add_loss(self, loss: Any) -> None:
        """Set the attribute loss, now or later."""
        if loss is not None:
            self.tensor("loss", loss, lambda value: setattr(self, "loss", float(value)))

    def take_loss(self) -> dict[str, Any]:
        """Return the fields of a message for the loss that has arrived."""
        loss, self.loss = self.loss, None
        if loss is None:
            return {}
        return {"loss": loss} if math.isfinite(loss) else {"loss_not_finite": True}

    def add_figure(self, name: str, value: Any) -> None:
        """Add a figure of Mesh.log."""
        self.tensor(("figure", name), value, lambda number: self._figures.update({name: float(number)}))

    def take_figures(self) -> dict[str, float]:
        """Return the figures that have arrived."""
        figures, self._figures = self._figures, {}
        return figures

    def is_skipped(self, overflow: Any) -> bool:
        """Report whether a gradient scaler has cancelled a step. If only the device knows, discount does so later."""
        if not self.is_late(overflow):
            return bool(overflow)
        self._overflows = overflow.ne(0).sum() + (0 if self._overflows is None else self._overflows.to(overflow.device))
        self.tensor("overflows", self._overflows, self._count_overflows)
        return False

    def _count_overflows(self, count: Any) -> None:
        self._overflows, self._skipped = None, self._skipped + int(count)

    def discount(self, steps: int) -> int:
        """Return steps without those that were counted earlier although they were skipped."""
        fewer = min(steps, self._skipped)
        self._skipped -= fewer
        return steps - fewer

    def take_waited(self) -> dict[str, float]:
        """Return the field of a given message that tells how long the device still worked on the steps."""
        waited = 0 if self.transfers is None else self.transfers.take_waited()
        return {"waited": waited} if waited else {}

    def is_capturing(self) -> bool:
        """Report whether a device records the calls of this thread as a graph, instead of running them."""
        return self.transfers is not None and bool(self.transfers.is_capturing())

    def flush(self) -> None:
        """Wait for all values."""
        if self.transfers is not None:
            self.transfers.flush()


def _plain(tensor: Any) -> Any:
    """Return an ordinary tensor outside autograd. A gradient norm under FSDP2, for example, is a DTensor."""
    whole = gathered(tensor.detach())
    return whole.as_subclass(sys.modules["torch"].Tensor) if hasattr(whole, "as_subclass") else whole
