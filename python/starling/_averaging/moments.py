"""Gives Adam the second moments of whole batches, while this peer sees the gradients of only its portions.

The agent's noise is one number, but noise dominates the gradient of some parameters and not that of others. With it
alone, the steps of the first kind would be too short, and those of the second too long.

The average of the peers' steps reveals the batch's gradient G. Its product with the portion's gradient has the mean of
G squared. Unlike that square, the product is not raised by rounding in the exchange, and it corrects a wrong scale.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import Any, NamedTuple

from .._clock.portions import Batch, Portion
from .._clock.rates import is_adam

MAX_PARAMETERS = 1 << 24  # the correction keeps five copies of them on their device


class Step(NamedTuple):
    """The script's settings for one step of a parameter group."""

    rate: float
    decay: float  # the share of each parameter that it removes
    betas: tuple[float, float]
    eps: float
    batch: Batch


class SecondMoments:
    """The correction for the optimizers of one session. It begins anew after any step that was not divided."""

    def __init__(self) -> None:
        self._groups: dict[tuple[int, ...], _Group] = {}  # by the ids of their parameters
        self._steps: list[tuple[Any, list[Any], Step]] = []  # since the last turn, with optimizer and parameters
        self._position = 0.0

    def before_step(self, optimizer: Any, batch: Batch, gain: float = 1.0) -> None:
        """Record the settings of a step, before the gain and the noise change them."""
        groups = optimizer.param_groups
        if not batch.divided or not is_adam(optimizer):
            return
        if sum(p.numel() for group in groups for p in group["params"] if p.requires_grad) > MAX_PARAMETERS:
            return
        decoupled = type(getattr(optimizer, "optimizer", optimizer)).__name__ == "AdamW"
        for group in groups:
            rate = group["lr"] * gain
            if isinstance(rate, float) and rate > 0:
                decay = rate * group["weight_decay"] if group.get("decoupled_weight_decay", decoupled) else 0.0
                self._steps.append((optimizer, group["params"], Step(rate, decay, group["betas"], group["eps"], batch)))

    def after_turn(self, position: float, portion: Portion | None = None) -> None:
        """Correct the moments if the model is now the peers' average. portion is that of the next step."""
        if portion and portion.inexact:
            self._steps.clear()
        consecutive = round(position - self._position) == 1
        previous = self._groups if consecutive else {}
        self._position = position
        self._groups = {}
        while self._steps:
            optimizer, candidates, step = self._steps.pop()
            parameters = [p for p in candidates if optimizer.state.get(p) and p.dtype == sys.modules["torch"].float32]
            if len({p.device for p in parameters}) == 1:
                key = tuple(map(id, parameters))
                self._groups[key] = previous.get(key) or _Group()
                self._groups[key].correct(parameters, [optimizer.state[p] for p in parameters], step)


class _Group:
    """The history of one parameter group, as flat tensors. Each is None until a step has provided it."""

    def __init__(self) -> None:
        self._values: Any = None
        self._own_mean: Any = None  # Adam's first moment
        self._common_mean: Any = None  # the first moment that the last average implies
        self._product: Any = None  # the moving average of the two gradients' product; it can be negative
        self._floor: Any = None  # the second moment if the gradient were all noise
        self._weight = 1.0  # the highest so far; without noise, the second moment would be this many times the floor

    def correct(self, parameters: list[Any], states: list[dict[str, Any]], step: Step) -> None:
        first, second = step.betas
        squares = [state["exp_avg_sq"] for state in states]
        square = _flat(squares)
        values = _flat(parameters)
        own_mean = _flat(state["exp_avg"] for state in states)
        common_mean = None
        if self._values is not None:
            count = states[0]["step"]
            divisor = (square / (1 - second**count)).sqrt_().add_(step.eps)
            update = (self._values - values).sub_(self._values, alpha=step.decay)
            common_mean = update.mul_(divisor).mul_((1 - first**count) / step.rate)
        self._weight = max(self._weight, step.batch.weight)
        if common_mean is None or self._common_mean is None:
            self._product = square
            self._floor = square * (step.batch.noise**2 / step.batch.weight)
        else:
            own = own_mean.sub(self._own_mean, alpha=first).mul_(step.batch.noise / (1 - first))
            common = common_mean.sub(self._common_mean, alpha=first).div_(1 - first)
            self._product.mul_(second).addcmul_(own, common, value=1 - second)
            self._floor.mul_(second).addcmul_(own, own, value=(1 - second) / step.batch.weight)
            bounded = self._product.clamp(self._floor, self._floor * self._weight)
            _write(squares, bounded.where(bounded.isfinite(), square))
        self._values = values
        self._own_mean = own_mean
        self._common_mean = common_mean


def _flat(tensors: Iterable[Any]) -> Any:
    return sys.modules["torch"].cat([tensor.detach().reshape(-1) for tensor in tensors])


def _write(tensors: list[Any], flat: Any) -> None:
    for tensor, part in zip(tensors, flat.split([tensor.numel() for tensor in tensors])):
        tensor.copy_(part.view(tensor.shape))
