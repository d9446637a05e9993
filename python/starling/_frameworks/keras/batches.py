"""Derives optimizer steps and their losses from what Keras reports about batches."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import keras

from . import optimizers


class Steps:
    """Counts optimizer steps. Gradient accumulation and an overflow under loss scaling leave a batch without one."""

    def __init__(self, optimizer: Any) -> None:
        inner = optimizers.inner(optimizer)
        self.stride: int = getattr(inner, "gradient_accumulation_steps", None) or 1  # the batches of one step
        self._optimizer = optimizer if inner is not optimizer or self.stride > 1 else None
        self._iterations = int(optimizer.iterations) if self._optimizer else 0

    def count(self, batches: int) -> int:
        """Return the steps that some more batches have completed."""
        if self._optimizer is None:
            return batches
        before, self._iterations = self._iterations, int(self._optimizer.iterations)
        return max(0, min(batches, self._iterations - before))


class Losses:
    """Keras logs the mean loss of the epoch so far. The agent needs that of the last step."""

    def __init__(self, model: Any) -> None:
        self._means = [m for m in model.metrics if isinstance(m, keras.metrics.Mean) and m.name == "loss"]
        self.reset()

    def reset(self) -> None:
        """Begin an epoch."""
        self._total = self._count = 0.0

    def take(self, logs: Mapping[str, Any]) -> float | None:
        """Return the mean loss since the last call."""
        for mean in self._means:
            total, count = float(mean.total), float(mean.count)
            if count > self._count:
                loss = (total - self._total) / (count - self._count)
                self._total, self._count = total, count
                return loss
        return float(logs["loss"]) if "loss" in logs else None  # of a train_step that returns its own
