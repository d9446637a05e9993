"""The objects in a training state besides the weights and the optimizers."""

from __future__ import annotations

from typing import Any

from .._clock.rates import follows_loss
from ..state import Plain
from .weights import on_host


class Held:
    """A part whose loaded state waits until its loop has reached the step of that state."""

    def __init__(self, part: Any) -> None:
        self.part = part
        self._state: Any = None

    @property
    def is_waiting(self) -> bool:
        """Whether it has such a state."""
        return self._state is not None

    def state_dict(self) -> Any:
        return self._state if self.is_waiting else self.part.state_dict()

    def load_state_dict(self, state: Any) -> None:
        self._state = on_host(state)  # its tensors may be the part's own

    def release(self) -> None:
        """Give the part that state, if there is one."""
        state, self._state = self._state, None
        if state is not None:
            self.part.load_state_dict(state)

    def drop(self) -> None:
        """Forget it."""
        self._state = None


def follows_model(part: Any) -> bool:
    """Report whether an object is a moving average, a loss scaler, or a scheduler that follows a metric."""
    is_average = hasattr(part, "named_parameters") or hasattr(part, "shadow_params")
    return is_average or hasattr(part, "get_scale") or follows_loss(part)


def is_record(part: Any) -> bool:
    """Report whether a registered object may be a record of the script's own, such as its best score.

    The others are optimizers and schedulers, which pass in other ways, and sources of data, which are this peer's own.
    """
    if isinstance(part, Plain):
        return True
    is_ours = type(part).__module__.startswith("starling.")
    return not is_ours and not any(hasattr(part, name) for name in ("param_groups", "get_last_lr", "__iter__"))
